package state_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func heap() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// The records that remain from an entry do not keep the whole entry in memory.
func TestEntriesAreReleased(t *testing.T) {
	s := state.New()
	before := heap()
	const entries, size = 100, 512 << 10
	for i := range entries {
		e, err := state.DecodeEntry(encoded(t,
			&statev1.Txn{
				Puts: []*statev1.Record{put(apiKey(fmt.Sprint(i)))}, Audit: &statev1.AuditEvent{Operation: "put"},
			},
			&statev1.Txn{Guards: []*statev1.Guard{guard(apiKey("absent"), 1)}, Audit: &statev1.AuditEvent{Operation: strings.Repeat("x", size)}},
		), true)
		if err != nil {
			t.Fatal(err)
		}
		s.ApplyEntry(uint64(i+1), e)
	}
	if grown := int64(heap()) - int64(before); grown > entries*size/10 {
		t.Errorf("%d entries of %d bytes keep %d bytes", entries, size, grown)
	}
	runtime.KeepAlive(s)
}

// Reading large records does not increase their memory use, whether they come from the log or from a raft
// snapshot.
func TestReadRecordsAreReleased(t *testing.T) {
	d := &statev1.Deployment{}
	for i := range 300 {
		d.Resources = append(d.Resources, &apigatewayv1.Resource{
			Path:            proto.String(fmt.Sprint("/things/", i)),
			ResourceMethods: map[string]*apigatewayv1.Method{"GET": {HttpMethod: proto.String("GET"), MethodIntegration: &apigatewayv1.Integration{Uri: proto.String("https://example.com")}}},
		})
	}
	value := &statev1.Record_Deployment{Deployment: d}
	s, size := state.New(), 0
	before := heap()
	for i := range 100 {
		r := &statev1.Record{Key: state.Key{Type: statev1.Type_TYPE_DEPLOYMENT, Account: account, Region: region, ID: fmt.Sprint(i)}.Proto(), Value: value}
		e, err := state.DecodeEntry(encoded(t, &statev1.Txn{Puts: []*statev1.Record{r}}), true)
		if err != nil {
			t.Fatal(err)
		}
		s.ApplyEntry(uint64(i+1), e)
		size += proto.Size(r)
	}
	read := func(v *state.View) (records []*statev1.Record) {
		for r := range v.All(statev1.Type_TYPE_DEPLOYMENT) {
			if len(r.GetDeployment().GetResources()) != len(d.Resources) || v.Get(state.KeyOf(r.GetKey())) != r {
				t.Fatal("a record is incomplete, or another one for another reader")
			}
			records = append(records, r)
		}
		return records
	}
	records := read(s.View())
	t.Logf("records of %d bytes keep %d bytes while they are in use", size, int(heap())-int(before))
	restored := state.New()
	err := restored.Restore(s.View().Index(), stream(s))
	if err != nil {
		t.Fatal(err)
	}
	runtime.KeepAlive(records) // until here
	read(restored.View())
	if grown := int(heap()) - int(before); grown > 3*size {
		t.Errorf("two states with %d bytes each keep %d bytes", size, grown)
	}
	runtime.KeepAlive(s)
	runtime.KeepAlive(restored)
}
