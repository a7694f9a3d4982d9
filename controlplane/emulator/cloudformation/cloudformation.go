// Package cloudformation implements AWS CloudFormation: it creates, updates and deletes the resources that
// templates declare.
//
// The package template implements the template language, resource makes the calls for each resource type, remote
// manages resources on another server, and status defines the state machine of a stack.
// This package manages the stacks:
//
//   - version.go prepares a version, which is a template with its parameters, ready to be deployed.
//   - role.go decides whose permissions an operation uses.
//   - plan.go computes what a deployment would change.
//   - run.go executes operations on the leader. An operation records each step, so a new leader can resume it.
//   - apply.go creates and updates resources, rollback.go and undo.go revert that, and delete.go deletes
//     resources and cleans up after an update.
package cloudformation

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// values is a decoded JSON object, such as the properties of a resource.
type values = map[string]any

func invalid(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "ValidationError", format, args...)
}

// Config configures the service.
type Config struct {
	service.Config
	// Conn is the connection to the services that own the resources.
	Conn grpc.ClientConnInterface
	// URL returns the address of this node's API. The functions of custom resources send their responses
	// there.
	URL func() string
	// Object returns the content of an object in a bucket, for templates and definitions.
	Object func(ctx context.Context, bucket, key, version string, limit int64) ([]byte, error)
	APIs   resource.Checkpoints
	// Other finds the server for resource types that Postern lacks. See resource.Client.
	Other func(signingName string) http.RoundTripper
	// Continues lets stacks that skip unknown types also continue past what cannot work here, such as a failed custom
	// resource or a secret. It suits a deployment that is only examined.
	Continues bool
}

// Server implements the CloudFormation API. Its methods only start operations, and Run executes them.
type Server struct {
	cfnv1.UnimplementedCloudFormationServer
	cfg       Config
	resources *resource.Client

	// begun receives a value when an operation has started, to wake Run.
	begun   chan struct{}
	mu      sync.Mutex
	running map[state.Key]bool
}

// New returns the service.
func New(cfg Config) *Server {
	cfg.Config = cfg.WithDefaults()
	s := &Server{cfg: cfg, begun: make(chan struct{}, 1), running: map[state.Key]bool{}}
	s.resources = &resource.Client{
		Config:     cfg.Config,
		Conn:       cfg.Conn,
		URL:        cfg.URL,
		Read:       cfg.Object,
		APIs:       cfg.APIs,
		Other:      cfg.Other,
		Stack:      s.ended,
		Resume:     s.resumePaused,
		Properties: s.propertiesOf,
	}
	return s
}

// step returns a Step, which calls the service that owns the resource r. The calls use the permissions of
// the request's caller.
func (s *Server) step(ctx context.Context, r *statev1.StackResource) *resource.Step {
	return s.resources.Step(envelope.ForCaller(ctx), resource.Operation{ID: s.cfg.NewUUID()}, r.GetType(), r.GetLogicalId())
}

func (s *Server) now() string { return service.FormatTimestamp(s.cfg.Now()) }

// idOf returns the UUID of a stack.
func idOf(key state.Key) string { return key.ID[strings.Index(key.ID, "/")+1:] }

// find returns a stack by name or ARN, or nil. A deleted stack can be found only by its ARN.
func find(v *state.View, c service.Caller, name string) *statev1.Record {
	arn, id := "", name
	if _, rest, ok := strings.Cut(name, ":stack/"); ok {
		arn, id = name, rest
	}
	var found *statev1.Record
	for r := range v.List(statev1.Type_TYPE_STACK, c.Account, c.Region, strings.SplitN(id, "/", 2)[0]+"/") {
		stack := r.GetStack().GetStack()
		if arn != "" && stack.GetStackId() == arn || arn == "" && status.OfStack(stack) != status.DeleteComplete {
			found = r
		}
	}
	return found
}

// missing returns a Finder for stacks that reports a missing stack with the given message. AWS uses two
// different messages.
func missing(words string) service.Finder {
	return func(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
		if r := find(v, c, name); r != nil {
			return r, nil
		}
		return nil, invalid(words, name)
	}
}

var (
	existing   = missing("Stack with id %s does not exist")
	stackNamed = missing("Stack [%s] does not exist")
)

// stackOf returns the stack that a request names, after waiting up to patience for its operation to end.
func (s *Server) stackOf(
	ctx context.Context, name string, patience time.Duration, find service.Finder,
) (*state.View, *statev1.Record, error) {
	v, err := s.awaitEnd(ctx, name, patience)
	if err != nil {
		return nil, nil, err
	}
	r, err := find(v, service.CallerOf(ctx), name)
	return v, r, err
}

func noResource(id, stack string) error {
	return invalid("Resource %s does not exist for stack %s", id, stack)
}

// patience is how long a request that describes a stack waits for a running operation to end. Waiting here
// saves time, because the AWS CLI polls only every 30 seconds.
const patience = 10 * time.Second

// awaitEnd waits until a stack has no running operation, but no longer than patience, and returns the
// newest View.
func (s *Server) awaitEnd(ctx context.Context, name string, patience time.Duration) (*state.View, error) {
	v, err := service.ReadView(ctx, s.cfg.Config)
	patient, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for err == nil {
		if find(v, service.CallerOf(ctx), name).GetStack().GetOperation() == nil {
			break
		}
		next, waitErr := s.cfg.Cluster.WaitIndex(patient, v.Index()+1)
		if waitErr != nil {
			break
		}
		v = next
	}
	return v, err
}

// lastEvent returns the time of a stack's latest event, in Unix milliseconds.
func lastEvent(v *state.View, stack state.Key) (at int64) {
	for r := range v.List(statev1.Type_TYPE_STACK_EVENT, stack.Account, stack.Region, idOf(stack)+"/") {
		_, digits, _ := strings.Cut(r.GetKey().GetId(), "/")
		// The digits are the event's timestamp, which this package wrote into the record's key (see event),
		// so they always parse.
		at, _ = strconv.ParseInt(digits, 10, 64)
	}
	return at
}

func resourceKey(stack state.Key, id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_STACK_RESOURCE, Account: stack.Account, Region: stack.Region, ID: idOf(stack) + "/" + id}
}

func resourceRecord(stack state.Key, r *statev1.StackResource) *statev1.Record {
	return state.NewRecord(resourceKey(stack, r.GetLogicalId()), proto.CloneOf(r))
}

// resourceEvent returns a stack event that reports the status s for the resource r. physical is the
// physical ID to show. During a replacement, it may be the ID of the old resource.
func resourceEvent(r *statev1.StackResource, physical string, s status.Status) *cfnv1.StackEvent {
	e := &cfnv1.StackEvent{
		LogicalResourceId:  new(r.GetLogicalId()),
		PhysicalResourceId: new(physical),
		ResourceType:       new(r.GetType()),
		ResourceStatus:     s.Proto(),
	}
	if declared := r.GetState().GetDeclared(); declared != "" {
		e.ResourceProperties = new(declared)
	}
	return e
}

// event returns the record that stores a stack event, which describes what happened to the stack or to one
// of its resources.
func event(key state.Key, at int64, e *cfnv1.StackEvent) *statev1.Record {
	e.Timestamp = new(service.FormatTimestamp(time.UnixMilli(at)))
	return state.NewRecord(state.Key{
		Type:    statev1.Type_TYPE_STACK_EVENT,
		Account: key.Account,
		Region:  key.Region,
		ID:      fmt.Sprintf("%s/%015d", idOf(key), at),
	}, e)
}
