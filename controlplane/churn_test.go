package controlplane

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/controlplane/dnsfeed"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/dnsprop"
	"github.com/posternhq/postern/internal/delivery"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// A program updates the same four records repeatedly. The memory used by the state, the feeds and a DNS
// server depends on the records, not on the number of updates.
func TestMemoryFollowsWhatExists(t *testing.T) {
	if testing.Short() {
		t.Skip("it applies changes until the oldest have expired several times")
	}
	const pause = 5 * time.Second
	l := servicetest.NewLab(t, ec2.New)
	l.Profile("aws")
	server, err := dnsprop.New(dnsprop.Config{ID: "dns", Now: func() time.Time { return l.Now }, Registerer: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	names, edges := dnsfeed.NewBuilder(), snapshot.NewBuilder(snapshot.Config{})
	follow := func() {
		t.Helper()
		v := l.View()
		edges.Update(v)
		u := delivery.Update{Index: v.Index()}
		var changed []*snapshot.Resource
		changed, u.Removed, u.Full = names.Update(v)
		for _, r := range changed {
			u.Changed = append(u.Changed, delivery.Resource{Name: r.Name, Body: r.Body})
		}
		if rejected := server.Install(t.Context(), u); rejected != nil {
			t.Fatalf("the resources %v were rejected, want none", rejected)
		}
	}
	ledger := dnschange.NewLedger(l.Config)
	updates := 0
	update := func() {
		t.Helper()
		var records []*statev1.RecordChange
		for i := range 4 {
			records = append(records, &statev1.RecordChange{
				Name: fmt.Sprintf("r%d.example.com.", i), Type: "A",
				After: &statev1.RRset{Ttl: 60, Addresses: []string{fmt.Sprintf("10.%d.%d.%d", i, updates>>8&255, updates&255)}},
			})
		}
		change := ledger.OfRecords(l.View(), records)
		change.Zone = &statev1.ZoneRef{Id: "Z1", Name: "example.com."}
		_, err := l.Cluster.Propose(t.Context(), &statev1.Txn{Puts: []*statev1.Record{dnschange.Record(change)}})
		servicetest.Must(t, 0, err)
		updates++
	}
	// heap returns the live bytes after a number of updates, one every five seconds.
	heap := func(n int) uint64 {
		t.Helper()
		for range n {
			update()
			if l.Now = l.Now.Add(pause); updates%10 == 0 {
				_, err := dnschange.Forget(t.Context(), l.Config)
				servicetest.Must(t, 0, err)
				follow()
			}
		}
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	const most = int(dnschange.SpentFor / pause)
	before := heap(2 * most) // the first changes are gone
	after := heap(2 * most)
	changes := 0
	for range l.View().All(statev1.Type_TYPE_DNS_CHANGE) {
		changes++
	}
	t.Logf("%d KB after %d updates, %d KB after %d, %d changes", before>>10, updates/2, after>>10, updates, changes)
	if after > before+1<<20 { // the log of changes still grows a little; everything else is at its bound
		t.Errorf("%d bytes after %d updates, %d after %d", before, updates/2, after, updates)
	}
	if changes > most+most/10 {
		t.Errorf("%d changes are kept", changes)
	}
	runtime.KeepAlive(server)
}
