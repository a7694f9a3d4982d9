package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func (l *lab) registerInGroup(id, instance, group string) error {
	p := edgePlace(id, instance)
	p.Group = group
	_, err := l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{p}})
	return err
}

// checkPlaces checks that a step has succeeded and has left the wanted places.
func (l *lab) checkPlaces(t *testing.T, step string, err error, want ...string) {
	t.Helper()
	var got []string
	for _, p := range l.places.Places(l.View()) {
		got = append(got, p.GetId())
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("%s: places %v and error %v, want %v", step, got, err, want)
	}
}

func TestTakeover(t *testing.T) {
	l := newLab(t)
	l.checkPlaces(t, "first start", l.registerInGroup("e1", "a", ""), "e1")
	l.places.stopped = true
	l.checkPlaces(t, "after a stop", l.registerInGroup("e1", "b", ""), "e1")
	l.places.stopped = false
	l.places.silent = true
	l.checkPlaces(t, "after a crash", l.registerInGroup("e1", "c", ""), "e1", "e1~b")
	if err := l.registerInGroup("e1", "d", "shared"); err == nil {
		t.Error("a group took over the id of an edge with its own certificate, want a refusal")
	}
	if _, err := l.RemovePlace(l.Ctx(), &adminv1.RemovePlaceRequest{Id: "e1", Instance: "b"}); err == nil {
		t.Error("an earlier instance removed its successor, want a refusal")
	}
}

func TestExpiryTakesTwoSteps(t *testing.T) {
	l := newLab(t)
	expire := func() error {
		return ExpirePlaces(l.Ctx(), l.Config, func(v *state.View) []*statev1.Record {
			return slices.Collect(v.All(statev1.Type_TYPE_PLACE))
		})
	}
	l.checkPlaces(t, "first start", l.registerInGroup("e1", "a", ""), "e1")
	l.checkPlaces(t, "first step", expire(), "e1~a")
	l.checkPlaces(t, "return", l.registerInGroup("e1", "a", ""), "e1")
	l.checkPlaces(t, "first step again", expire(), "e1~a")
	l.checkPlaces(t, "second step", expire())
}

func TestRevokeGroup(t *testing.T) {
	l := newLab(t)
	l.checkPlaces(t, "old group", l.registerInGroup("e1", "a", "old"), "e1")
	l.checkPlaces(t, "new group", l.registerInGroup("e2", "b", "new"), "e1", "e2")
	_, err := l.RevokeCertificate(l.Ctx(), &adminv1.RevokeCertificateRequest{Role: "edge", Id: "e1"})
	if err == nil || !strings.Contains(err.Error(), "revoke edge old") {
		t.Errorf("revoking one member: %v, want advice to revoke its group", err)
	}
	_, err = l.RevokeCertificate(l.Ctx(), &adminv1.RevokeCertificateRequest{Role: "edge", Id: "old"})
	l.checkPlaces(t, "revocation", err, "e2")
}

// Only --force drops an ephemeral edge that may be serving behind a partition.
func TestLeaseOutlastsRemovalAndRevocation(t *testing.T) {
	l := newLab(t)
	p := edgePlace("e1", "a")
	p.Group = "shared"
	p.Ephemeral = true
	p.MaxStalenessMs = 60_000
	_, err := l.RegisterPlaces(l.Ctx(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{p}})
	l.checkPlaces(t, "start", err, "e1")
	l.places.silent = true
	if _, err = l.RemovePlace(l.Ctx(), &adminv1.RemovePlaceRequest{Id: "e1"}); err == nil || !strings.Contains(err.Error(), "1m0s") {
		t.Errorf("removal: %v, want a refusal that names the bound", err)
	}
	for range 2 {
		_, err = l.RevokeCertificate(l.Ctx(), &adminv1.RevokeCertificateRequest{Role: "edge", Id: "shared"})
		l.checkPlaces(t, "revocation", err, "e1~a")
	}
	_, err = l.RemovePlace(l.Ctx(), &adminv1.RemovePlaceRequest{Id: "e1~a", Force: true})
	l.checkPlaces(t, "forced removal", err)
}
