package route53

import (
	"testing"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Operations decide from a View alone. Without a cluster, nothing is written until the test writes it.
func TestDecisionsNeedNoCluster(t *testing.T) {
	s := New(service.Config{}).(*server)
	c := service.Caller{Account: "111111111111", Region: "us-west-2"}
	store := state.New()
	made, err := s.createHostedZone(store.View(), c, &route53v1.CreateHostedZoneRequest{Name: new("example.com"), CallerReference: new("1")})
	if err != nil {
		t.Fatal(err)
	}
	id := made.Answer.GetHostedZone().Id
	if _, err := findZone(store.View(), c, *id); err == nil {
		t.Fatal("the zone exists, but was only decided")
	}
	if refused := store.Apply(1, []*statev1.Txn{made.Txn})[0].Refused; refused != nil {
		t.Fatalf("the Txn was refused: %v", refused)
	}
	gone, err := s.deleteHostedZone(store.View(), c, &route53v1.DeleteHostedZoneRequest{Id: *id})
	if err != nil {
		t.Fatal(err)
	}
	if refused := store.Apply(2, []*statev1.Txn{gone.Txn})[0].Refused; refused != nil {
		t.Fatalf("the Txn was refused: %v", refused)
	}
	if _, err := findZone(store.View(), c, *id); err == nil {
		t.Error("the zone still exists")
	}
}
