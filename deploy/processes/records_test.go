package processes

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// recorder is a cluster that records only name server faults, as their lag by ID.
type recorder struct {
	adminv1.AdminClient
	lags map[string]int64
	// afterList, if set, runs once between the making of a list and its arrival.
	afterList func()
}

func (r *recorder) SetDnsFault(_ context.Context, req *adminv1.SetDnsFaultRequest, _ ...grpc.CallOption) (*adminv1.SetDnsFaultResponse, error) {
	if req.GetDurationMs() != 0 {
		return nil, errors.New("the fault would end when somebody advances the DNS clock")
	}
	id := req.GetKind() + "@" + req.GetPlace()
	response := &adminv1.SetDnsFaultResponse{}
	if _, exists := r.lags[id]; exists {
		response.Replaced = r.describe(id)
	}
	r.lags[id] = req.GetLagMs()
	response.Fault = r.describe(id)
	return response, nil
}

func (r *recorder) describe(id string) *adminv1.DnsFault {
	kind, place, _ := strings.Cut(id, "@")
	return &adminv1.DnsFault{Id: id, Kind: kind, Place: place, LagMs: r.lags[id]}
}

func (r *recorder) ListDnsFaults(context.Context, *adminv1.ListDnsFaultsRequest, ...grpc.CallOption) (*adminv1.ListDnsFaultsResponse, error) {
	list := &adminv1.ListDnsFaultsResponse{}
	for id := range r.lags {
		list.Faults = append(list.Faults, r.describe(id))
	}
	if meanwhile := r.afterList; meanwhile != nil {
		r.afterList = nil
		meanwhile()
	}
	return list, nil
}

func (r *recorder) ClearDnsFaults(_ context.Context, req *adminv1.ClearDnsFaultsRequest, _ ...grpc.CallOption) (*adminv1.ClearDnsFaultsResponse, error) {
	for _, id := range req.GetIds() {
		if _, exists := r.lags[id]; !exists {
			return nil, status.Error(codes.NotFound, id)
		}
		delete(r.lags, id)
	}
	return &adminv1.ClearDnsFaultsResponse{}, nil
}

// recordingParty is a party whose cluster is a recorder.
type recordingParty struct {
	*party
	recorder
	t *testing.T
}

func newRecordingParty(t *testing.T) *recordingParty {
	p := &recordingParty{party: newParty(t), recorder: recorder{lags: map[string]int64{}}, t: t}
	p.cfg.Admin = func() (adminv1.AdminClient, func(), error) { return &p.recorder, func() {}, nil }
	return p
}

// hold adds a fault as a command does that keeps running.
func (p *recordingParty) hold(text string) supervision.Added {
	p.t.Helper()
	f, err := fault.Parse(text)
	if err != nil {
		p.t.Fatal(err)
	}
	added, err := p.addFault(p.t.Context(), supervision.Wanted{Fault: f, ForMS: time.Hour.Milliseconds(), IsHolder: true})
	if err != nil {
		p.t.Fatal(err)
	}
	return added
}

// release ends a fault as its holder does.
func (p *recordingParty) release(added supervision.Added) supervision.Held {
	p.t.Helper()
	cleared, err := p.clearFaults(p.t.Context(), supervision.Unwanted{IDs: []string{added.Fault.ID}, IsHolder: true})
	if err != nil || len(cleared.Cleared) != 1 {
		p.t.Fatalf("releasing %s: %+v, %v", added.Fault.Fault, cleared, err)
	}
	return cleared.Cleared[0]
}

// expectLag checks the only record, and that the list has the same fault. A lag of 0 means no fault.
func (p *recordingParty) expectLag(lag time.Duration) {
	p.t.Helper()
	want := map[string]int64{}
	if lag > 0 {
		want["dns-lag@ns1"] = lag.Milliseconds()
	}
	if listed := p.List(); !maps.Equal(p.lags, want) || len(listed) != len(want) || lag > 0 && listed[0].Fault.Time != lag {
		p.t.Errorf("got the records %v and the list %v, want the lag %v", p.lags, listed, lag)
	}
}

func TestReplacedFaultNeverReturns(t *testing.T) {
	p := newRecordingParty(t)
	first := p.hold("dns ns1 lag 1s")
	second := p.hold("dns ns1 lag 2s")
	if second.Replaced != "dns ns1 lag 1s" {
		t.Errorf("the second fault has replaced %q", second.Replaced)
	}
	p.expectLag(2 * time.Second)
	if err := p.Clear(t.Context(), first.Fault.ID); err == nil {
		t.Error("a replaced fault could be cleared")
	}
	p.release(second)
	p.expectLag(0)
	p.hold("dns ns1 lag 1s")
	if got, want := p.release(first).EndedBy, supervision.ReplacedBy("dns ns1 lag 2s"); got != want {
		t.Errorf("the first holder learns that its fault was %q, want %q", got, want)
	}
	p.expectLag(time.Second)
}

func TestTwoHoldersKeepOneFault(t *testing.T) {
	for firstToEnd := range 2 {
		p := newRecordingParty(t)
		holders := []supervision.Added{p.hold("dns ns1 lag 1s"), p.hold("dns ns1 lag 1s")}
		p.expectLag(time.Second)
		p.release(holders[firstToEnd])
		p.expectLag(time.Second)
		if last := p.release(holders[1-firstToEnd]); last.EndedBy != "" || holders[1].Replaced != "" {
			t.Errorf("a holder was told of a replacement: %+v, %+v", last, holders[1])
		}
		p.expectLag(0)
	}
}

func TestClearingTheListedFaultEndsAllItsLeases(t *testing.T) {
	p := newRecordingParty(t)
	p.hold("dns ns1 lag 1s")
	p.hold("dns ns1 lag 1s")
	if err := p.Clear(t.Context(), p.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	p.expectLag(0)
}

func TestLeaseFollowsItsRecord(t *testing.T) {
	p := newRecordingParty(t)
	held := p.hold("dns ns1 lag 1s")
	clear(p.lags)
	p.followRecords(t.Context())
	p.expectLag(0)
	if got := p.release(held).EndedBy; got != supervision.Removed {
		t.Errorf("the holder learns that its fault was %q", got)
	}

	held = p.hold("dns ns1 lag 1s")
	p.lags["dns-lag@ns1"] = 2000
	if got := p.release(held).EndedBy; got == "" || len(p.lags) != 1 {
		t.Errorf("after another command has replaced the record, the fault was %q, and the records are %v", got, p.lags)
	}
}

func TestRemovedFaultDoesNotAdoptALaterRecord(t *testing.T) {
	p := newRecordingParty(t)
	p.hold("dns ns1 lag 1s")
	clear(p.lags)
	p.release(p.hold("dns ns1 lag 1s"))
	p.expectLag(0)
}

func TestFaultWithoutAHolderIsReplacedByItself(t *testing.T) {
	for _, text := range []string{"dns ns1 lag 1s", "dns ns1 lost"} {
		p := newRecordingParty(t)
		first := p.hold(text)
		if _, err := p.addFault(t.Context(), supervision.Wanted{Fault: first.Fault.Fault, ForMS: time.Hour.Milliseconds()}); err != nil {
			t.Fatal(err)
		}
		if got := p.release(first).EndedBy; got != "" {
			t.Errorf("%s: a holder's fault was %s", text, got)
		}
		for _, want := range []string{text, ""} {
			again := p.hold(text)
			if again.Replaced != want {
				t.Errorf("%s has replaced %q, want %q", text, again.Replaced, want)
			}
			p.release(again)
			p.expectLag(0)
		}
	}
}

func TestFaultsOfOtherTargetsAreIndependent(t *testing.T) {
	p := newRecordingParty(t)
	p.hold("dns ns1 lag 1s")
	other := p.hold("dns ns2 lag 1s")
	p.followRecords(t.Context())
	if listed := p.List(); len(listed) != 2 {
		t.Errorf("got the list %v", listed)
	}
	p.release(other)
	p.expectLag(time.Second)
}

func TestEndedHolderLeavesALaterRecord(t *testing.T) {
	p := newRecordingParty(t)
	held := p.hold("dns ns1 lag 1s")
	if _, err := p.clearFaults(t.Context(), supervision.Unwanted{IDs: []string{held.Fault.ID}, IsReset: true}); err != nil {
		t.Fatal(err)
	}
	if err := p.Clear(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := p.release(held).EndedBy; got != supervision.Removed || len(p.lags) != 1 {
		t.Errorf("the fault was %q, and the records are %v", got, p.lags)
	}
}

func TestOutdatedListChangesNoLease(t *testing.T) {
	p := newRecordingParty(t)
	first := p.hold("dns ns1 lag 1s")
	clear(p.lags)
	p.afterList = func() {
		p.lags["dns-lag@ns1"] = 1000
		p.hold("dns ns1 lag 1s")
	}
	p.followRecords(t.Context())
	if got := p.release(first).EndedBy; got != "" {
		t.Errorf("the fault was %s", got)
	}
}

func TestRecordThatIsClearedDuringItsRemoval(t *testing.T) {
	p := newRecordingParty(t)
	held := p.hold("dns ns1 lag 1s")
	p.afterList = func() { clear(p.lags) }
	p.release(held)
	p.expectLag(0)
}

func TestHolderLearnsWhatFirstEndedItsFault(t *testing.T) {
	p := newRecordingParty(t)
	first := p.hold("dns ns1 lag 1s")
	p.release(p.hold("dns ns1 lag 2s"))
	if got, want := p.release(first).EndedBy, supervision.ReplacedBy("dns ns1 lag 2s"); got != want {
		t.Errorf("the fault was %q, want %q", got, want)
	}
}

func TestRecordOfASimilarTargetIsNotFound(t *testing.T) {
	f, _ := fault.Parse("endpoints us-west-2 late 1s")
	record := &adminv1.DnsFault{Kind: fault.Record(f).GetKind(), Zone: "execute-api.us-west-2.example.com.", LagMs: 1000}
	if got := findRecord([]*adminv1.DnsFault{record}, f); got != nil {
		t.Errorf("got %v", got)
	}
}

// Only a command that holds a fault wants the hits from before the fault was added again.
func TestHitsOfAFaultThatIsAddedAgain(t *testing.T) {
	const text = "api all status 503"
	f, _ := fault.Parse(text)
	for isHeld, want := range map[bool]int64{true: 4, false: 2} {
		l := &lease{id: "1", fault: f, renewed: isHeld, record: &adminv1.DnsFault{}}
		atEdge := map[string]int64{}
		for _, setAt := range []int64{1, 2} {
			record := &adminv1.DnsFault{Outage: text, SetAtUnixNano: setAt}
			l.follow(record)
			atEdge[l.counterID()] = 2
			l.addReport("edge1", FaultEndpoint{Role: fault.Edge}, atEdge)
			l.follow(record)
		}
		l.record = nil
		if got, _ := l.hits.total(); got != want || l.counterID() != fault.OutageLeaseID("1", 2) {
			t.Errorf("got %d hits under the ID %s, want %d", got, l.counterID(), want)
		}
	}
}

func TestOnlyACountingProcessMakesHitsIncomplete(t *testing.T) {
	for text, want := range map[string]bool{"disk n1 full": true, "disk n2 full": false, "api all down 5%": false} {
		f, _ := fault.Parse(text)
		l := &lease{fault: f}
		for pid := range 100 {
			l.hits.set(memberRun{"other", pid}, hitReport{})
		}
		(&Faults{leases: []*lease{l}}).noteSilence("n1", FaultEndpoint{Role: fault.Node})
		if _, got := l.hits.total(); got != want {
			t.Errorf("%s: the hits are incomplete = %t", text, got)
		}
	}
}
