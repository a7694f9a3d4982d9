package resource

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// validatingConn validates each request as a node does, and fails the valid ones.
type validatingConn struct{ grpc.ClientConnInterface }

func (validatingConn) Invoke(_ context.Context, method string, request, _ any, _ ...grpc.CallOption) error {
	return cmp.Or[error](constraint.Validate(method, request.(proto.Message)), apierr.BadRequest("%s was accepted", method))
}

// templatesWith returns, for each place where a schema has the named property, properties that set it there.
func templatesWith(s *Schema, name string) []values {
	var all []values
	for key, p := range s.Properties {
		if plainName(key) == plainName(name) {
			all = append(all, values{key: "x"})
			continue
		}
		inner := schemas()[cmp.Or(p.Type.Element, &p.Type).Structure.ID]
		if inner == nil {
			continue
		}
		for _, v := range templatesWith(inner, name) {
			if p.Type.Name == "array" {
				all = append(all, values{key: []any{v}})
			} else {
				all = append(all, values{key: v})
			}
		}
	}
	return all
}

// No resource type drops a property that the API refuses.
func TestLackingProperties(t *testing.T) {
	cluster := servicetest.NewCluster()
	cluster.Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: true}))
	client := &Client{Config: service.Config{Cluster: cluster}, Conn: validatingConn{}}
	ctx := metadata.NewOutgoingContext(t.Context(), metadata.Pairs())
	tried := 0
	for _, l := range servicetest.LackingMembers(t) {
		// No resource type calls this operation, and its tags are not those of an alarm.
		if l.Method.Name() == "PutDashboard" {
			continue
		}
		want := apierr.FromGRPC(constraint.LackingError(l.Field())).Message
		for kind := range rows {
			if serviceNames[serviceOf(kind)] != string(l.Method.Parent().Name()) {
				continue
			}
			step := func() *Step {
				s := client.Step(ctx, Operation{StackName: "stack"}, kind, "It")
				s.beforeWrite = nil
				return s
			}
			for _, properties := range templatesWith(SchemaOf(kind), string(l.Field().Name())) {
				tried++
				if serviceOf(kind) == "route53" {
					properties["HostedZoneId"] = "Z1"
				}
				results := map[string]error{"update": step().Update(&State{PhysicalId: "it"}, maps.Clone(properties))}
				// A creation registers its targets in the same way as an update, after the group exists.
				if properties["Targets"] == nil {
					results["create"] = step().Create(maps.Clone(properties))
				}
				for action, err := range results {
					if err == nil || !strings.Contains(err.Error(), want) {
						t.Errorf("%s %s with %v: got %v, want %q", action, kind, properties, err, want)
					}
				}
			}
		}
	}
	if tried < 40 {
		t.Errorf("tried %d properties, want at least 40", tried)
	}
}

func TestEveryTypeCanBeLeftOut(t *testing.T) {
	kinds := slices.AppendSeq(slices.Collect(maps.Keys(rows)), maps.Keys(catalog()))
	for _, kind := range kinds {
		for _, name := range []string{"a", strings.Repeat("a", 128)} {
			s := new(Client).Step(t.Context(), Operation{StackName: name, SkipsUnknown: true}, kind, name)
			s.values = values{}
			s.name()
			leaveOut(s, "a test")
			if left := s.State(""); left.GetPhysicalId() == "" || !hasLeftOutMark(left) {
				t.Errorf("%s: got the state %v, want a skipped resource with an ID", kind, left)
			}
		}
	}
}
