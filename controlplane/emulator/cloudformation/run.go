package cloudformation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/template"
	"github.com/posternhq/postern/controlplane/emulator/s3"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// resumeEvery is how often the leader looks for operations that another node has begun.
const resumeEvery = time.Second

// Run carries out the operations of all stacks while this node leads, until ctx ends. An operation
// goes on where the last leader has left it.
func (s *Server) Run(ctx context.Context, leads func() bool) error {
	for {
		if leads() {
			s.resume(ctx, leads)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.begun:
		case <-time.After(resumeEvery):
		}
	}
}

func (s *Server) resume(ctx context.Context, leads func() bool) {
	for r := range s.cfg.Cluster.StaleView().All(statev1.Type_TYPE_STACK) {
		key := state.KeyOf(r.GetKey())
		if r.GetStack().GetOperation() == nil {
			continue
		}
		s.mu.Lock()
		known := s.running[key]
		s.running[key] = true
		s.mu.Unlock()
		if known {
			continue
		}
		go func() {
			o := &operationRun{server: s, key: key, leads: leads}
			if err := o.run(ctx); err != nil {
				s.cfg.Logger.Info("the operation of a stack stops here", "component", "cloudformation", "stack", key.ID, "error", err)
			}
			s.mu.Lock()
			delete(s.running, key)
			s.mu.Unlock()
			if errors.Is(o.err, errReplaced) {
				s.wake()
			}
		}()
	}
}

// operationRun is an operation that this node carries out.
type operationRun struct {
	server    *Server
	ctx       context.Context // for the calls of the actor
	own       context.Context // for writing the records of the stack
	key       state.Key
	leads     func() bool
	id        string // of the operation
	stack     *statev1.Stack
	resources map[string]*statev1.StackResource
	scope     *template.Scope // nil without a version
	last      int64           // time of the last event, in milliseconds
	err       error           // which has stopped it: nothing is called or written any more
}

var (
	// errLost ends an operation that another node carries on.
	errLost = apierr.New(apierr.KindUnavailable, "", "this node doesn't lead any more")
	// errReplaced ends the creation of a stack that is deleted meanwhile.
	errReplaced = errors.New("the stack has another operation")
)

// run takes the steps of an operation, by the status of the stack, until it has ended.
func (o *operationRun) run(ctx context.Context) error {
	o.ctx = ctx
	if err := o.load(); err != nil {
		return err
	}
	o.ctx = envelope.As(ctx, o.stack.GetOperation().GetCaller())
	o.own = bookkeeping(ctx, o.stack.GetOperation())
	for o.err == nil && o.stack.GetOperation() != nil {
		o.phase(o.stack.GetStack().GetStackStatus())
	}
	return o.err
}

// load reads what has been written of the stack.
func (o *operationRun) load() error {
	v, err := o.server.cfg.Cluster.ReadView(o.ctx) // which has all that earlier leaders have done
	if err != nil {
		return err
	}
	stack := v.Get(o.key).GetStack()
	if o.stack != nil && stack.GetOperation().GetId() != o.id {
		return errReplaced
	}
	o.stack, o.id, o.resources, o.last = proto.CloneOf(stack), stack.GetOperation().GetId(), resourcesOf(v, o.key), lastEvent(v, o.key)
	return nil
}

// phase takes the steps of a status. A mistake of Postern's, or a record that can't be written, fails the stack:
// each next leader would meet it again.
func (o *operationRun) phase(status string) {
	defer func() {
		mistake := recover()
		if mistake != nil {
			o.server.cfg.Logger.Error("the operation of a stack panicked", "component", "cloudformation", "stack", o.key.ID, "panic", mistake, "trace", string(debug.Stack()))
		} else if e, ok := errors.AsType[*apierr.Error](o.err); ok && (e.Kind == apierr.KindTooLarge || e.Kind == apierr.KindInternal) {
			mistake, o.err = e.Message, o.load()
		}
		if mistake != nil {
			failed := strings.TrimSuffix(strings.TrimSuffix(status, "_IN_PROGRESS"), "_COMPLETE_CLEANUP") + "_FAILED"
			o.turn(failed, fmt.Sprintf("Internal failure: %v", mistake), true)
		}
	}()
	switch {
	case status == deleteInProgress:
		o.delete()
	case strings.HasSuffix(status, "ROLLBACK_IN_PROGRESS"):
		o.rollBack()
	case strings.HasSuffix(status, "CLEANUP_IN_PROGRESS"):
		o.cleanUp()
	default:
		o.apply()
	}
}

// unwanted reports whether the caller has cancelled the update, or deleted the stack that is being created.
func (o *operationRun) unwanted() bool {
	now := o.server.cfg.Cluster.StaleView().Get(o.key).GetStack().GetOperation()
	return now.GetId() != o.id || now.GetCancelled() && o.stack.GetStack().GetStackStatus() == updateInProgress
}

// overdue reports whether a creation takes longer than its caller allows.
func (o *operationRun) overdue() bool {
	stack := o.stack.GetStack()
	began := service.Timestamp(o.server.cfg.Now().Add(-time.Duration(stack.GetTimeoutInMinutes()) * time.Minute))
	return stack.TimeoutInMinutes != nil && stack.GetStackStatus() == createInProgress && stack.GetCreationTime() < began
}

func resourcesOf(v *state.View, key state.Key) map[string]*statev1.StackResource {
	all := map[string]*statev1.StackResource{}
	for r := range v.List(statev1.Type_TYPE_STACK_RESOURCE, key.Account, key.Region, idOf(key)+"/") {
		all[r.GetStackResource().GetLogicalId()] = proto.CloneOf(r.GetStackResource())
	}
	return all
}

// commit commits events with what change returns. Whoever does it must still lead.
func (o *operationRun) commit(events []*cfnv1.StackEvent, change func(*state.View) (*statev1.Txn, error)) {
	if o.err == nil && !o.leads() {
		o.err = errLost
	}
	if o.err != nil {
		return
	}
	stack := o.stack.GetStack()
	var records []*statev1.Record
	for _, e := range events {
		e.StackId, e.StackName, e.OperationId = stack.StackId, stack.StackName, o.stack.Attempt
		if o.last++; !beginsNested(e) {
			o.last = max(o.last, o.server.cfg.Now().UnixMilli())
		}
		if token := o.stack.GetOperation().GetToken(); token != "" {
			e.ClientRequestToken = new(token)
		}
		if e.EventId == nil {
			e.EventId = new(fmt.Sprintf("%s-%s-%s", e.GetLogicalResourceId(), e.GetResourceStatus(), service.Timestamp(time.UnixMilli(o.last))))
		}
		records = append(records, event(o.key, o.last, e))
	}
	_, o.err = service.Commit(o.own, o.server.cfg.Config, func(v *state.View) (*statev1.Txn, error) {
		txn, err := change(v)
		if err == nil {
			txn.Puts = slices.Concat(txn.Puts, records)
		}
		return txn, err
	})
}

// turn gives the stack another status. An operation without one has ended.
func (o *operationRun) turn(status, reason string, ended bool) {
	stack, next := o.stack.GetStack(), ""
	if status == "UPDATE_COMPLETE" {
		next = o.stack.GetOperation().GetNextPolicy()
	}
	stack.StackStatus, stack.StackStatusReason = new(status), nil
	if reason != "" {
		stack.StackStatusReason = new(reason)
	}
	if o.stack.Attempt != nil && strings.HasSuffix(status, "ROLLBACK_IN_PROGRESS") {
		o.stack.Attempt = new(o.server.cfg.UUID())
	}
	e := o.server.stackEvent(o.stack)
	var spent []*statev1.Record
	if ended {
		spent = slices.Collect(o.server.cfg.Cluster.StaleView().List(statev1.Type_TYPE_OBJECT, "", "", s3.Letterboxes+"/"+o.id+"/"))
		if strings.HasSuffix(status, "_COMPLETE") {
			spent = append(spent, o.undoLog(o.key)...)
		}
		o.stack.Operation = nil
	}
	o.commit([]*cfnv1.StackEvent{e}, func(v *state.View) (*statev1.Txn, error) {
		now := v.Get(o.key)
		txn := &statev1.Txn{Deletes: keysOf(spent)}
		if now.GetStack().GetOperation().GetId() != o.id {
			return nil, errReplaced
		}
		txn.Guards = []*statev1.Guard{service.Guard(now)}
		// Its callers may set these at any time.
		o.stack.Policy, stack.EnableTerminationProtection = cmp.Or(next, now.GetStack().GetPolicy()), shownStack(now).EnableTerminationProtection
		if status == deleteComplete {
			stack.EnableTerminationProtection = nil
		}
		txn.Puts = []*statev1.Record{state.NewRecord(o.key, proto.CloneOf(o.stack))}
		return txn, nil
	})
}

func (s *Server) stackEvent(of *statev1.Stack) *cfnv1.StackEvent {
	stack := of.GetStack()
	e := &cfnv1.StackEvent{
		EventId: new(s.cfg.UUID()), StackId: stack.StackId, StackName: stack.StackName, LogicalResourceId: stack.StackName, PhysicalResourceId: stack.StackId,
		ResourceType: new("AWS::CloudFormation::Stack"), ResourceStatus: stack.StackStatus, ResourceStatusReason: stack.StackStatusReason, OperationId: of.Attempt,
	}
	if token := of.GetOperation().GetToken(); token != "" {
		e.ClientRequestToken = new(token)
	}
	return e
}

// keep writes a resource with what has happened to it: its statuses, each with a reason or "". The
// first one is of the physical id, the others of the id that the resource has.
func (o *operationRun) keep(r *statev1.StackResource, physical string, statuses ...string) {
	var events []*cfnv1.StackEvent
	for i, one := range statuses {
		status, reason, _ := strings.Cut(one, " ")
		if i > 0 {
			physical = cmp.Or(r.GetState().GetPhysicalId(), physical)
		}
		e := resourceEvent(r, physical, status)
		if reason != "" {
			e.ResourceStatusReason = new(reason)
		}
		events = append(events, e)
		reason, _, _ = strings.Cut(reason, resource.Warning)
		r.Status, r.Reason = status, strings.TrimSpace(reason)
	}
	r.Timestamp, r.Operation = o.server.now(), o.id
	o.save(r, events...)
}

// save writes a resource.
func (o *operationRun) save(r *statev1.StackResource, events ...*cfnv1.StackEvent) {
	o.resources[r.GetLogicalId()] = r
	o.put(resourceRecord(o.key, r), events...)
}

func (o *operationRun) put(r *statev1.Record, events ...*cfnv1.StackEvent) {
	o.commit(events, func(*state.View) (*statev1.Txn, error) { return &statev1.Txn{Puts: []*statev1.Record{r}}, nil })
}

// forget removes a resource that the stack has no more.
func (o *operationRun) forget(r *statev1.StackResource, events ...*cfnv1.StackEvent) {
	delete(o.resources, r.GetLogicalId())
	o.commit(events, func(*state.View) (*statev1.Txn, error) {
		return &statev1.Txn{Deletes: []*statev1.Key{resourceKey(o.key, r.GetLogicalId()).Proto()}}, nil
	})
}

// of reads a version of the stack.
func (o *operationRun) of(version *statev1.StackVersion) error {
	scope, err := stored(service.CallerOf(o.ctx), o.stack.GetStack(), version)
	if err != nil {
		return err
	}
	o.scope, scope.Outside = scope, o.server.lookUp(o.ctx)
	among(scope, o.resources)
	return nil
}

// among lets references be those to resources that exist.
func among(s *template.Scope, resources map[string]*statev1.StackResource) {
	s.Resolve = func(id, attribute string) (any, error) {
		if resources[id] == nil {
			return nil, invalid("The resource %s does not exist", id)
		}
		return resource.Attribute(resources, id, attribute)
	}
}

// refuse notes that a service has refused a call.
func (o *operationRun) refuse(r *statev1.StackResource, physical, verb string, err error) (ok bool) {
	o.keep(r, physical, verb+"_IN_PROGRESS", verb+"_FAILED "+o.refusal(err))
	return false
}

// refusal returns the words of a service. If it could not even be asked, the operation stops here, and
// another leader tries again.
func (o *operationRun) refusal(err error) string {
	if o.err = cmp.Or(o.err, o.ctx.Err()); o.err == nil && resource.IsUnavailable(err) {
		o.err = err
	}
	return apierr.FromGRPC(err).Message
}

// fail notes that a resource could not even be tried.
func (o *operationRun) fail(r *statev1.StackResource, id string, err error) (ok bool) {
	verb := "UPDATE"
	if r == nil {
		verb, r = "CREATE", &statev1.StackResource{LogicalId: id, Type: o.scope.Template.Resources[id].Type, DeletionPolicy: "Delete"}
	}
	o.keep(r, r.GetState().GetPhysicalId(), verb+"_FAILED "+apierr.FromGRPC(err).Message)
	return false
}
