package processes

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// recorder is a cluster that records only name server faults, as their lag by ID.
type recorder struct {
	adminv1.AdminClient
	lags   map[string]int64
	writes int
}

func (r *recorder) SetDnsFault(_ context.Context, req *adminv1.SetDnsFaultRequest, _ ...grpc.CallOption) (*adminv1.SetDnsFaultResponse, error) {
	if req.GetDurationMs() != 0 {
		return nil, errors.New("the fault would end when somebody advances the DNS clock")
	}
	r.writes++
	r.lags[req.GetKind()+"@"+req.GetPlace()] = req.GetLagMs()
	return &adminv1.SetDnsFaultResponse{}, nil
}

func (r *recorder) ListDnsFaults(context.Context, *adminv1.ListDnsFaultsRequest, ...grpc.CallOption) (*adminv1.ListDnsFaultsResponse, error) {
	list := &adminv1.ListDnsFaultsResponse{}
	for id := range r.lags {
		kind, place, _ := strings.Cut(id, "@")
		list.Faults = append(list.Faults, &adminv1.DnsFault{Id: id, Kind: kind, Place: place})
	}
	return list, nil
}

func (r *recorder) ClearDnsFaults(_ context.Context, req *adminv1.ClearDnsFaultsRequest, _ ...grpc.CallOption) (*adminv1.ClearDnsFaultsResponse, error) {
	for _, id := range req.GetIds() {
		delete(r.lags, id)
	}
	return &adminv1.ClearDnsFaultsResponse{}, nil
}

// Two faults that the cluster stores in one record end independently.
func TestFaultsWithOneRecord(t *testing.T) {
	p := newParty(t)
	r := &recorder{lags: map[string]int64{}}
	p.cfg.Admin = func() (adminv1.AdminClient, func(), error) { return r, func() {}, nil }
	first, second, third := p.want(t, "dns ns1 lag 1s"), p.want(t, "dns ns1 lag 2s"), p.want(t, "dns ns1 lag 2s")
	for _, step := range []struct {
		end  []string
		want map[string]int64
	}{
		{[]string{third.ID}, map[string]int64{"dns-lag@ns1": 2000}},
		{[]string{second.ID}, map[string]int64{"dns-lag@ns1": 1000}},
		{[]string{first.ID}, map[string]int64{}},
	} {
		if err := p.Clear(t.Context(), step.end...); err != nil || !maps.Equal(r.lags, step.want) {
			t.Errorf("after the end of %v: %v, want %v (%v)", step.end, r.lags, step.want, err)
		}
	}
	p.want(t, "dns ns2 down")
	p.want(t, "dns ns2 down")
	if err := p.Clear(t.Context()); err != nil || len(r.lags) != 0 {
		t.Errorf("after the end of all: %v (%v)", r.lags, err)
	}
}

func TestEndOfReplacedFaultLeavesTheRecordAlone(t *testing.T) {
	p := newParty(t)
	r := &recorder{lags: map[string]int64{}}
	p.cfg.Admin = func() (adminv1.AdminClient, func(), error) { return r, func() {}, nil }
	replaced := p.want(t, "dns ns1 lag 1s")
	p.want(t, "dns ns1 lag 2s")
	if err := p.Clear(t.Context(), replaced.ID); err != nil || r.writes != 2 || r.lags["dns-lag@ns1"] != 2000 {
		t.Errorf("got %v after %d writes (%v), want the lag 2000 after 2 writes", r.lags, r.writes, err)
	}
}
