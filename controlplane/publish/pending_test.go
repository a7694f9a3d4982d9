package publish

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/model/delay"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func (b *board) write(kind statev1.Type, id string, r *statev1.Record) {
	b.index++
	r.Key = &statev1.Key{Type: kind, Account: "123456789012", Region: "us-west-2", Id: id}
	b.store.Apply(b.index, []*statev1.Txn{{Puts: []*statev1.Record{r}}})
}

func TestWaitOutlastsScheduledEffects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lag = time.Minute
		// The subjects share the instant, so all waits run at the same time.
		at := time.Now().Add(lag).UnixNano()
		endpoint := func(e *statev1.VpcEndpoint) *statev1.Record {
			return &statev1.Record{Value: &statev1.Record_VpcEndpoint{VpcEndpoint: e}}
		}
		var waiting []<-chan waitResult
		for _, test := range []struct {
			kind statev1.Type
			// seenBy is the kind of places whose wait includes the effect, if there is one.
			seenBy string
			record *statev1.Record
		}{
			{statev1.Type_TYPE_VPC_ENDPOINT, "dns", endpoint(&statev1.VpcEndpoint{AvailableAt: at})},
			{statev1.Type_TYPE_VPC_ENDPOINT, "", endpoint(&statev1.VpcEndpoint{SettledAt: at})},
			{statev1.Type_TYPE_VPC_ENDPOINT, "", endpoint(&statev1.VpcEndpoint{DeletedAt: at, AvailableAt: at + int64(lag)})},
			{statev1.Type_TYPE_VPC_ENDPOINT, "edges", endpoint(&statev1.VpcEndpoint{Late: []*statev1.LateInterface{{AcceptsAt: at}}})},
			{statev1.Type_TYPE_HOSTED_ZONE, "dns", &statev1.Record{Value: &statev1.Record_HostedZone{
				HostedZone: &statev1.HostedZone{Vpcs: []*statev1.ZoneVpc{{}, {From: at}}},
			}}},
			{statev1.Type_TYPE_RESOLVER_ENDPOINT, "", &statev1.Record{Value: &statev1.Record_ResolverEndpoint{
				ResolverEndpoint: &statev1.ResolverEndpoint{ReadyAt: at},
			}}},
			{statev1.Type_TYPE_RESOLVER_RULE_ASSOCIATION, "dns", &statev1.Record{Value: &statev1.Record_ResolverRuleAssociation{
				ResolverRuleAssociation: &statev1.ResolverRuleAssociation{ReadyAt: at},
			}}},
			{statev1.Type_TYPE_USER, "", &statev1.Record{Value: &statev1.Record_User{User: &statev1.User{KnownAt: at}}}},
			{statev1.Type_TYPE_ROLE, "", &statev1.Record{Value: &statev1.Record_Role{Role: &statev1.Role{KnownAt: at}}}},
		} {
			t.Logf("checking %v", test.record)
			b := newBoard(t)
			b.cfg.Schedule = delay.Schedule{Now: time.Now}
			b.write(statev1.Type_TYPE_VPC_ENDPOINT, "earlier", endpoint(&statev1.VpcEndpoint{}))
			b.write(test.kind, "subject", test.record)
			ends(t, b.start(1), true)
			waiting = append(waiting, b.start(2))
			for _, kind := range []string{"edges", "dns"} {
				if kind == test.seenBy {
					waiting = append(waiting, b.start(2, kind))
				} else {
					ends(t, b.start(2, kind), true)
				}
			}
			b.write(statev1.Type_TYPE_VPC_ENDPOINT, "later", endpoint(&statev1.VpcEndpoint{AvailableAt: at + int64(lag)}))
		}
		time.Sleep(lag - time.Millisecond)
		for _, w := range waiting {
			waits(t, w)
		}
		time.Sleep(2 * time.Millisecond)
		for _, w := range waiting {
			ends(t, w, true)
		}
	})
}

func TestWaitOutlastsReportedEffects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bound = time.Minute
		b := newBoard(t, edgePlace("e1", 0), edgePlace("e2", bound))
		for _, edge := range []string{"e1", "e2"} {
			b.report("n1", &clusterv1.PlaceReport{
				Place: edge, Instance: "i", Index: 2, CleanIndex: 2, Connected: true,
				Pending: []*syncv1.Pending{{Resource: "target", Since: 2}},
			})
		}
		ends(t, b.start(1), true)
		w := b.start(2)
		// The effect of a silent edge stops counting once that edge denies all requests.
		time.Sleep(2 * bound)
		waits(t, w)
		// A report about an older version does not end an effect.
		b.acks("e1", 1)
		waits(t, w)
		b.acks("e1", 2)
		ends(t, w, true)
	})
}
