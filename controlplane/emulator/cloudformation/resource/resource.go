// Package resource makes, changes and removes one resource of a stack, by calls of its own service and with the
// permissions of whoever deploys: a stack can do nothing that its caller can't.
//
// A type is a row in rows.go. Its operations follow from AWS's names (step.go), and get what they take of its
// properties (call.go). The files named after services have what those names don't tell. setting.go has what calls
// overwrite, and undo.go puts that back.
package resource

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/template"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/file/textfile"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// values are properties, or the members of a request, by the names that AWS has for them.
type values = map[string]any

// Client calls the services that resources belong to.
type Client struct {
	service.Config
	Conn grpc.ClientConnInterface
	// URL returns the address of this node's API, which functions reach.
	URL func() string
	// Read returns the content of an object in a bucket.
	Read func(ctx context.Context, bucket, key, version string, limit int64) ([]byte, error)
	APIs Checkpoints

	// Stack returns a stack when its operation has ended or paused, or after some seconds.
	Stack func(ctx context.Context, id string) (*statev1.Stack, error)
	// Resume gives a paused stack an operation, which begins with a status and skips some resources.
	Resume func(ctx context.Context, id string, next status.Status, token string, skipped []string) error
	// Properties returns those that a stack has given a resource, none if no stack has it. Some properties
	// tell apart those with the same id.
	Properties func(ctx context.Context, kind, physical string, with values) values
}

// Checkpoints save and restore what a definition can change of an API. They check no permission.
type Checkpoints interface {
	Save(ctx context.Context, api string) ([]byte, error)
	Restore(ctx context.Context, api string, checkpoint []byte) error
}

// Object returns a text that is kept in a bucket, as UTF-8.
func (c *Client) Object(ctx context.Context, bucket, key, version string) (string, error) {
	content, err := c.Read(ctx, bucket, key, version, template.MaxSize)
	if err != nil {
		return "", err
	}
	if content, err = textfile.Decode(content); err == nil {
		err = textfile.Check(content)
	}
	if err != nil {
		return "", apierr.BadRequest("s3://%s/%s is no text: %v", bucket, key, err)
	}
	return string(content), nil
}

// Call calls an operation of a service, such as ssm.GetParameter, for no resource.
func (c *Client) Call(ctx context.Context, operation string, in values) (Answer, error) {
	return c.Step(ctx, Operation{ID: c.UUID()}, "", "").call(operation, in)
}

// Operation is what the steps of one operation on a stack have in common.
type Operation struct {
	// ID makes calls repeatable: a node that takes a step again gets the answers of the first time.
	ID                 string
	StackName, StackID string
	// Capabilities are those that the caller has acknowledged, which hold for stacks inside this one.
	Capabilities    []string
	Undoable        bool     // it may be rolled back
	DisableRollback bool     // unless its caller asks for one later
	Skipped         []string // by its rollback, as STACK.ID if they are those of a stack inside this one
	// Unwanted, if it isn't nil, reports whether nobody waits for the resource any more.
	Unwanted func() bool
	// Remember, if it isn't nil, writes to the undo log a setting that a call is about to change. With ofStep, it
	// returns its value before the step.
	Remember func(u *Undo, ofStep bool) ([]byte, error)
	// Err has stopped it: its steps call nothing.
	Err error
}

// State is a resource as a step has left it.
type State = statev1.StackResourceState

// Step prepares the calls that a resource needs. It is for one of the methods that act on it.
func (c *Client) Step(ctx context.Context, operation Operation, kind, id string) *Step {
	return &Step{
		client: c, ctx: ctx, operation: operation, kind: kind, id: id, row: rowOf(kind), err: operation.Err,
		beforeWrite: (*Step).remember, touched: map[string]*Undo{}, authorized: map[string]bool{},
	}
}

// State returns what the step has made of the resource. declared are the properties as the template has them.
func (s *Step) State(declared string) *State {
	return &State{PhysicalId: s.physical, Properties: tree.String(s.values), Attributes: tree.String(s.attributes), Declared: declared}
}

// Note returns what the event of the step is to say.
func (s *Step) Note() string { return s.note }

// Create makes a resource, or nothing of it. Only a nested stack that is not to be rolled back stays half made.
func (s *Step) Create(properties values) error {
	s.values = properties
	s.name()
	err := s.create()
	if err == nil || IsUnavailable(err) { // then another leader takes the step again, and counts on the calls that have succeeded
		return err
	}
	if s.wrote && s.physical != "" && (s.kind != NestedStack || !s.operation.DisableRollback) {
		s.err, s.calls, s.undoing = nil, s.calls+undoCalls, true
		_ = s.remove() // the failure of the creation is what counts
	}
	s.takeBack()
	return err
}

// Adopt takes a resource that exists already, as it is.
func (s *Step) Adopt(physical string, properties values) error {
	s.physical, s.values = physical, properties
	is := s.read()
	if s.err == nil && is == nil {
		return apierr.BadRequest("Resource of type '%s' with identifier '%s' was not found.", s.kind, physical)
	}
	s.learn(is)
	return s.err
}

// Update changes a resource in place. Most updates are several calls, so one that fails takes back what it has
// done. Then State has the properties of before, unless that has failed, too.
func (s *Step) Update(from *State, properties values) error {
	s.loadUpdate(from, withName(s.kind, from, properties))
	back := *s
	back.old, back.values = s.values, maps.Clone(s.old)
	err := s.update()
	back.calls, back.undoing = s.calls+undoCalls, true
	if err != nil && !IsUnavailable(err) && (!s.wrote || back.update() == nil) {
		s.values, s.physical, s.attributes = back.values, back.physical, back.attributes
		s.takeBack()
	}
	if err != nil {
		s.physical = cmp.Or(s.physical, from.GetPhysicalId())
	}
	return err
}

// Restore gives a resource the properties that it had before an update, which may have failed half way.
func (s *Step) Restore(from, before *State, failed bool) error {
	s.loadUpdate(from, tree.Decode(before.GetProperties()))
	s.calls, s.restoring, s.undoing = restoreCalls, true, failed
	if err := s.update(); err != nil || !s.operation.Undoable {
		return err
	}
	return s.duplicate // a rule that exists already may be that of a new resource, and go with it in the cleanup
}

// Remove deletes a resource, which may be gone already. others are those that its stack has besides: if one is the
// same setting, as when a template gives it another logical id, that gets its properties.
func (s *Step) Remove(from *State, others []*statev1.StackResource) error {
	s.calls = removeCalls
	for _, other := range others {
		if s.row.put && other.GetType() == s.kind && other.GetState().GetPhysicalId() == from.GetPhysicalId() {
			s.loadUpdate(from, tree.Decode(other.GetState().GetProperties()))
			return s.update()
		}
	}
	s.loadState(from)
	if err := s.remove(); err != nil && !IsNotFound(err) {
		return err
	}
	return nil
}

// IsGone reports whether the service says that a resource doesn't exist. Not all types can be asked.
func (s *Step) IsGone(state *State) (bool, error) {
	s.loadState(state)
	return s.row.read != "" && s.read() == nil && s.err == nil, s.err
}

// Change is what other properties mean for a resource.
type Change struct {
	Properties []string // that differ
	Replaces   bool     // one of them can't be changed in place
	// Sole resources can't be there beside their replacements, so Update replaces them.
	Sole bool
	// KeepsName means that a replacement would have the name of what it replaces.
	KeepsName bool
}

// Compare returns what other properties mean for a resource.
func Compare(kind string, from *State, properties values) Change {
	row, schema, old, now := rowOf(kind), SchemaOf(kind), tree.Decode(from.GetProperties()), withName(kind, from, properties)
	c := Change{Properties: differing(old, now), Sole: row.sole}
	c.Replaces = slices.ContainsFunc(c.Properties, func(name string) bool { return schema.Properties[name].Replaces == "yes" })
	c.KeepsName = slices.Equal(schema.Identifier, []string{row.name}) && tree.Same(old[row.name], properties[row.name]) && !row.scoped
	return c
}

func differing(old, now values) []string {
	return slices.DeleteFunc(tree.Keys(old, now), func(name string) bool { return tree.Same(old[name], now[name]) })
}

// withName returns properties with the name that a resource has, if they give it none. But one that has had its
// name from the template is replaced without it.
func withName(kind string, from *State, properties values) values {
	name := rowOf(kind).name
	if name == "" || properties[name] != nil || tree.Decode(from.GetDeclared())[name] != nil && SchemaOf(kind).Properties[name].Replaces == "yes" {
		return properties
	}
	return tree.Merged(properties, tree.Only(tree.Decode(from.GetProperties()), name))
}

// IsNotFound reports whether an error says that something does not exist.
func IsNotFound(err error) bool {
	e := apierr.FromGRPC(err)
	return e != nil && (e.Kind == apierr.KindNotFound || strings.Contains(e.Code, "NotFound") || strings.Contains(e.Code, "NoSuch"))
}

// IsUnavailable reports whether a service could not even be asked.
func IsUnavailable(err error) bool { return apierr.FromGRPC(err).Kind == apierr.KindUnavailable }

// MayBeInTheWay reports whether an error may be due to another resource, so that it is worth asking again without that.
func MayBeInTheWay(kind string, err error) bool {
	return !IsCustom(kind) && kind != NestedStack && !IsNotFound(err) && !IsUnavailable(err) && apierr.FromGRPC(err).Kind != apierr.KindAccessDenied
}
