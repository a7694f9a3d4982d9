package vpchost

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type instanceSession = adminv1.CreateInstanceSessionResponse

// remoteCluster is a cluster on another host. Its clients have the address 10.0.0.5.
type remoteCluster struct {
	leaderlessAdmin
	// session is set if the client is at an instance.
	session *instanceSession
	refusal codes.Code
}

func (c remoteCluster) EnsureClient(
	context.Context, *adminv1.EnsureClientRequest, ...grpc.CallOption,
) (*adminv1.EnsureClientResponse, error) {
	place := &adminv1.EnsureClientResponse{
		Vpc: "vpc-1", BindAddress: "10.0.0.5", Resolver: "10.0.0.2", DnsPort: 53, EdgePort: 443, Stack: "another host",
	}
	if c.session != nil {
		place.InstanceId = "i-1"
	}
	return place, status.Error(c.refusal, "refused")
}

func (c remoteCluster) CreateInstanceSession(
	context.Context, *adminv1.CreateInstanceSessionRequest, ...grpc.CallOption,
) (*instanceSession, error) {
	return c.session, nil
}

// registered returns the environment of a new Host's programs, and what the user is told.
func (c remoteCluster) registered(t *testing.T, options Options) (environment []string, messages string) {
	options.API = []string{"http://127.0.0.1:1"}
	h := &Host{options: options, environment: []string{"AWS_ACCESS_KEY_ID=user"}}
	defer h.Close()
	var stderr strings.Builder
	if err := h.register(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: &stderr}, c); err != nil {
		fmt.Fprint(&stderr, err)
	}
	return h.Environment(), stderr.String()
}

func TestProgramAtAnInstanceNeverActsAsTheUser(t *testing.T) {
	for session, want := range map[*instanceSession][]string{
		nil:                          {"AWS_ACCESS_KEY_ID=user"},
		{AccessKeyId: "role"}:        {"AWS_ACCESS_KEY_ID=role"},
		{}:                           nil,
		{RoleError: "nobody trusts"}: nil,
	} {
		environment, messages := remoteCluster{session: session}.registered(t, Options{})
		keys := slices.DeleteFunc(environment, func(entry string) bool { return !strings.HasPrefix(entry, "AWS_ACCESS_KEY_ID=") })
		if !slices.Equal(keys, want) || (messages == "") != (session.GetRoleError() == "") {
			t.Errorf("with the session %v: got %v and the messages %q, want %v", session, keys, messages, want)
		}
	}
}

func TestMessagesAboutAPlace(t *testing.T) {
	const needsLeader, needsThisHost = "needs a leader", "needs a cluster on this host"
	leaderless := remoteCluster{refusal: codes.Unavailable}
	zoneDown := leaderlessAdmin{faults: map[string]string{"10.0.0.5": "zone us-west-2a down"}}
	instance := remoteCluster{leaderlessAdmin: zoneDown, session: &instanceSession{}}
	onprem := Options{Where: vpcclient.Where{VPC: "onprem"}}
	ownGroup := Options{Where: vpcclient.Where{SecurityGroups: []string{"sg-1"}}}
	port := []string{"80"}
	for name, c := range map[string]struct {
		cluster     remoteCluster
		options     Options
		says, omits string
	}{
		"onprem without a leader":  {leaderless, onprem, needsLeader, ""},
		"a group without a leader": {leaderless, ownGroup, needsLeader, ""},
		"a VPC without a leader":   {leaderless, Options{}, "refused", needsLeader},
		"a group that is missing":  {remoteCluster{refusal: codes.NotFound}, ownGroup, "refused", needsLeader},
		"an instance that is down": {instance, Options{}, "includes this client", "--subnet"},
		"a port without a name":    {remoteCluster{}, Options{Server: ServerFlags{Port: port}}, "needs --name", ""},
		"a port of an instance":    {instance, Options{Server: ServerFlags{Port: port}}, needsThisHost, ""},
		"a name":                   {remoteCluster{}, Options{Server: ServerFlags{Name: "orders"}}, needsThisHost, ""},
		"a name and a port":        {remoteCluster{}, Options{Server: ServerFlags{Name: "orders", Port: port}}, needsThisHost, ""},
	} {
		_, got := c.cluster.registered(t, c.options)
		if !strings.Contains(got, c.says) || c.omits != "" && strings.Contains(got, c.omits) {
			t.Errorf("%s: got %q, want %q without %q", name, got, c.says, c.omits)
		}
	}
}

func TestOnlyAVPCHasServers(t *testing.T) {
	for _, place := range []string{"onprem", "internet"} {
		_, err := (&ServerFlags{Name: "orders"}).serve(t.Context(), nil, nil, vpcclient.Where{VPC: place}, vpcclient.Placement{})
		if !strings.Contains(fmt.Sprint(err), "needs a VPC") {
			t.Errorf("%s: got %v", place, err)
		}
	}
}
