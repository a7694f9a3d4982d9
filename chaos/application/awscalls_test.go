package application

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// serverAdmin traces each call of the server i-1 to one hop.
type serverAdmin struct {
	recordingAdmin
	hop *adminv1.Hop
}

func callingServer() *adminv1.Dependency {
	return &adminv1.Dependency{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_SERVER, InstanceId: "i-1", Address: "10.1.1.4"}
}

func (s serverAdmin) ExplainConnection(
	context.Context, *adminv1.ExplainConnectionRequest, ...grpc.CallOption,
) (*adminv1.ExplainConnectionResponse, error) {
	return &adminv1.ExplainConnectionResponse{
		Survey: &adminv1.Survey{Client: callingServer()},
		Paths:  []*adminv1.ConnectionPath{{Address: "ssm", Hops: []*adminv1.Hop{s.hop}}},
	}, nil
}

func flowToSSM(client, source string) *adminv1.Flow {
	return &adminv1.Flow{
		Kind:          adminv1.FlowKind_FLOW_KIND_CONNECTION,
		Client:        client,
		SourceAddress: source,
		Name:          "ssm.us-west-2.amazonaws.com",
		Address:       "127.0.0.1",
		Port:          443,
	}
}

// afterEarlierCalls returns an application whose server has called SSM before the client started, as has another instance.
func afterEarlierCalls(t *testing.T, hop *adminv1.Hop) *Application {
	t.Helper()
	admin := serverAdmin{recordingAdmin{flows: []*adminv1.Flow{flowToSSM("i-1", "10.1.1.4"), flowToSSM("i-2", "10.1.2.4")}}, hop}
	a := &Application{cfg: Config{Admin: admin}}
	a.session = a.successor(nil)
	if err := a.calls.readEarlier(t.Context(), admin); err != nil {
		t.Fatal(err)
	}
	a.adoptEarlierCalls(t.Context(), &survey{Survey: &adminv1.Survey{Dependencies: []*adminv1.Dependency{callingServer()}}})
	a.reached[keyOf(callingServer())] = true
	a.reviewAWSCalls()
	return a
}

func TestEarlierAWSCallOfAServerNeedsEvidence(t *testing.T) {
	a := afterEarlierCalls(t, &adminv1.Hop{Faults: []string{"zone a down"}})
	if states := a.statesOfCalls(a.calls.calls); len(states) != 1 || states[0].stop == nil || states[0].met {
		t.Errorf("got the calls %+v, want one that is stopped, and whose caller has not met the failure", states)
	}
	if len(a.findings.Doubts) != 0 {
		t.Errorf("got the doubts %v for an outage, want none", a.findings.Doubts)
	}
}

func TestAWSCallWithoutAPathIsADoubt(t *testing.T) {
	for _, isLenient := range []bool{false, true} {
		a := afterEarlierCalls(t, &adminv1.Hop{Kind: "ingress rules", Passes: isLenient, Ignored: isLenient})
		if d := a.findings.Doubts; len(d) != 1 || !strings.Contains(d[0].Text, "i-1") || !strings.Contains(d[0].Text, "ingress rules") {
			t.Errorf("got the doubts %v, want one that names the caller and the hop", d)
		}
	}
}

func TestOnlyItsOwnCallsEndWithAClient(t *testing.T) {
	s := &session{source: "10.1.1.9"}
	s.calls.callsOf(flowToSSM("eni-1", s.source))[0].routine = true
	s.calls.callsOf(flowToSSM("i-1", "10.1.1.4"))[0].routine = true
	if kept := s.successor(nil).calls.calls; len(kept) != 1 || kept[0].caller.client != "i-1" {
		t.Errorf("the next client starts with the calls %+v, want only the server's", kept)
	}
}

func TestInnerFailureBeforeAnyFaultIsADoubt(t *testing.T) {
	steady := time.Now()
	for after, want := range map[time.Duration]int{-time.Second: 0, time.Second: 1} {
		a := &Application{}
		a.session = a.successor(nil)
		c := a.calls.callsOf(flowToSSM("i-1", "10.1.1.4"))[0]
		c.addRequest(servedRequest{&adminv1.ServedRequest{Class: "denied", ErrorStatus: 403}, steady.Add(after)})
		a.recordInnerErrors(a.calls.calls, steady)
		if len(a.findings.Doubts) != want {
			t.Errorf("got the doubts %v for a failure %v after the start, want %d", a.findings.Doubts, after, want)
		}
	}
}
