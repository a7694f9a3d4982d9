package cloudformation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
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
	ctx       context.Context
	key       state.Key
	leads     func() bool
	stack     *statev1.Stack
	resources map[string]*statev1.StackResource
	scope     *scope // nil without a version
	last      int64  // time of the last event, in milliseconds
	err       error  // which has stopped it: nothing is called or written any more
}

var (
	// errLost ends an operation that another node carries on.
	errLost = errors.New("this node doesn't lead any more")
	// errReplaced ends the creation of a stack that is deleted meanwhile.
	errReplaced = errors.New("the stack has another operation")
)

// run takes the steps of an operation, by the status of the stack, until it has ended.
func (o *operationRun) run(ctx context.Context) error {
	v, err := o.server.cfg.Cluster.ReadView(ctx) // which has all that earlier leaders have done
	if err != nil {
		return err
	}
	o.stack, o.resources, o.last = proto.CloneOf(v.Get(o.key).GetStack()), resourcesOf(v, o.key), lastEvent(v, o.key)
	o.ctx = outgoing(ctx, o.stack.GetOperation().GetCaller())
	for o.err == nil && o.stack.GetOperation() != nil {
		o.phase(o.stack.GetStack().GetStackStatus())
	}
	return o.err
}

// phase takes the steps of a status. A mistake of Postern's fails the stack: if it ended the node, it
// would end each next leader, too.
func (o *operationRun) phase(status string) {
	defer func() {
		if mistake := recover(); mistake != nil {
			o.server.cfg.Logger.Error("the operation of a stack panicked", "component", "cloudformation", "stack", o.key.ID, "panic", mistake, "trace", string(debug.Stack()))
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
	return now.GetId() != o.stack.GetOperation().GetId() || now.GetCancelled() && o.stack.GetStack().GetStackStatus() == updateInProgress
}

func resourcesOf(v *state.View, key state.Key) map[string]*statev1.StackResource {
	all := map[string]*statev1.StackResource{}
	for r := range v.List(statev1.Type_TYPE_STACK_RESOURCE, key.Account, key.Region, idOf(key)+"/") {
		all[r.GetStackResource().GetLogicalId()] = proto.CloneOf(r.GetStackResource())
	}
	return all
}

// write commits what has happened.
func (o *operationRun) write(events []*cfnv1.StackEvent, puts []*statev1.Record, deletes ...*statev1.Key) {
	o.commit(events, func(*state.View) (*statev1.Txn, error) { return &statev1.Txn{Puts: puts, Deletes: deletes}, nil })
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
		o.last = max(o.last+1, o.server.cfg.Now().UnixMilli())
		e.StackId, e.StackName = stack.StackId, stack.StackName
		if token := o.stack.GetOperation().GetToken(); token != "" {
			e.ClientRequestToken = new(token)
		}
		if e.EventId == nil {
			e.EventId = new(fmt.Sprintf("%s-%s-%s", e.GetLogicalResourceId(), e.GetResourceStatus(), service.Timestamp(time.UnixMilli(o.last))))
		}
		records = append(records, event(o.key, o.last, e))
	}
	_, o.err = service.Commit(o.ctx, o.server.cfg.Config, func(v *state.View) (*statev1.Txn, error) {
		txn, err := change(v)
		if err == nil {
			txn.Puts = slices.Concat(txn.Puts, records)
		}
		return txn, err
	})
}

// turn gives the stack another status. An operation without one has ended.
func (o *operationRun) turn(status, reason string, ended bool) {
	stack, id, next := o.stack.GetStack(), o.stack.GetOperation().GetId(), ""
	if status == "UPDATE_COMPLETE" {
		next = o.stack.GetOperation().GetNextPolicy()
	}
	stack.StackStatus, stack.StackStatusReason = new(status), nil
	if reason != "" {
		stack.StackStatusReason = new(reason)
	}
	e := o.server.stackEvent(o.stack)
	var letterboxes []*statev1.Key
	if ended {
		for r := range o.server.cfg.Cluster.StaleView().List(statev1.Type_TYPE_OBJECT, "", "", service.Letterboxes+"/"+id+"/") {
			letterboxes = append(letterboxes, r.GetKey())
		}
		o.stack.Operation = nil
	}
	o.commit([]*cfnv1.StackEvent{e}, func(v *state.View) (*statev1.Txn, error) {
		now := v.Get(o.key)
		txn := &statev1.Txn{Deletes: letterboxes}
		if now.GetStack().GetOperation().GetId() != id {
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
		ResourceType: new("AWS::CloudFormation::Stack"), ResourceStatus: stack.StackStatus, ResourceStatusReason: stack.StackStatusReason,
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
		r.Status, r.Reason = status, reason
	}
	r.Timestamp, r.Operation = o.server.now(), o.stack.GetOperation().GetId()
	o.resources[r.GetLogicalId()] = r
	o.write(events, []*statev1.Record{resourceRecord(o.key, r)})
}

// forget removes a resource that the stack has no more.
func (o *operationRun) forget(r *statev1.StackResource, status string) {
	delete(o.resources, r.GetLogicalId())
	o.write([]*cfnv1.StackEvent{resourceEvent(r, r.GetState().GetPhysicalId(), status)}, nil, resourceKey(o.key, r.GetLogicalId()).Proto())
}

// templateOf returns the template of a version, after its transforms.
func templateOf(version *statev1.StackVersion) (*template, error) {
	if text := version.GetProcessed(); text != "" {
		return parse(text)
	}
	return parse(version.GetTemplate())
}

// of reads a version of the stack.
func (o *operationRun) of(version *statev1.StackVersion) error {
	scope, err := o.server.stored(service.CallerOf(o.ctx), o.stack.GetStack(), version)
	if err != nil {
		return err
	}
	o.scope = scope
	scope.resource = func(id, attribute string) (any, error) {
		if o.resources[id] == nil {
			return nil, invalid("The resource %s does not exist", id)
		}
		return valueOfResource(o.resources[id], scope.t.resources[id], attribute)
	}
	scope.outside = func(function string, argument any) (any, error) { return o.server.lookUp(o.ctx, function, argument) }
	return nil
}

// cancelled is why an update ends that its caller doesn't want any more.
const cancelled = "User Initiated"

// apply makes the stack what the next version says, or else begins to undo what it has done.
func (o *operationRun) apply() {
	stack, operation := o.stack.GetStack(), o.stack.GetOperation()
	status := stack.GetStackStatus()
	creates := status == createInProgress
	why := o.makeAll(status)
	switch {
	case o.err != nil:
	case status == importInProgress:
		o.imported(why)
	case why == cancelled && o.stack.GetCurrent() != nil:
		o.turn("UPDATE_ROLLBACK_IN_PROGRESS", why, false)
	case why != "" && (operation.GetDisableRollback() || !creates && o.stack.GetCurrent() == nil): // which has nothing to go back to
		o.turn(map[bool]string{true: "CREATE_FAILED", false: "UPDATE_FAILED"}[creates], why, true)
	case why != "" && operation.GetDeleteOnFailure():
		o.turn(deleteInProgress, why, false)
	case why != "" && creates:
		o.turn("ROLLBACK_IN_PROGRESS", why+"Rollback requested by user.", false)
	case why != "":
		o.turn("UPDATE_ROLLBACK_IN_PROGRESS", why, false)
	case creates:
		o.stack.Current, o.stack.Next = o.stack.GetNext(), nil
		o.turn("CREATE_COMPLETE", "", true)
	default:
		stack.LastUpdatedTime = new(o.server.now())
		o.turn(updateCleanup, "", operation.GetToken() == pausing)
	}
}

// makeAll makes and changes the resources of the next version in their order. It returns what keeps it from that.
func (o *operationRun) makeAll(status string) (why string) {
	mistake := func(err error) string { return "[Error] " + apierr.FromGRPC(err).Message + " " }
	if err := o.of(o.stack.GetNext()); err != nil {
		return mistake(err)
	}
	order, err := o.scope.t.order()
	if err != nil {
		return mistake(err)
	}
	if status != createInProgress {
		if why := o.undeletable(); why != "" {
			return why
		}
	}
	for _, id := range order {
		if o.unwanted() {
			return cancelled
		}
		if !o.make(id) {
			verb := strings.ToLower(strings.TrimSuffix(status, "_IN_PROGRESS"))
			return fmt.Sprintf("The following resource(s) failed to %s: [%s]. ", verb, id)
		}
	}
	if err := o.outputs(); err != nil {
		return mistake(err)
	}
	return ""
}

// make makes, changes or replaces a resource, if that is needed. ok means that it is as it should be.
func (o *operationRun) make(id string) (ok bool) {
	r := o.resources[id]
	if r != nil && r.GetOperation() == o.stack.GetOperation().GetId() && strings.HasSuffix(r.GetStatus(), "_COMPLETE") {
		return true // before another node led
	}
	made, now, err := o.scope.declared(id)
	if err != nil {
		return o.fail(r, id, err)
	}
	step := o.step(made.GetType(), id, o.scope.tagged(made.GetType(), id, now, o.stack.GetNext().GetTags()))
	step.declared, step.ended = o.scope.public(id, now), o.unwanted
	made.State = &statev1.StackResourceState{Declared: step.declared}
	if r.GetState().GetPhysicalId() != "" {
		return o.change(made, r, step)
	}
	if step.physical = o.stack.GetOperation().GetImported()[id]; step.physical != "" {
		return o.adopt(made, step)
	}
	o.name(step)
	if err := o.create(step); err != nil {
		return o.refuse(made, "", "CREATE", err)
	}
	made.State = stateOf(step)
	o.keep(made, "", "CREATE_IN_PROGRESS", "CREATE_IN_PROGRESS Resource creation Initiated", "CREATE_COMPLETE "+step.note)
	return true
}

// create makes a resource, or nothing of it.
func (o *operationRun) create(step *step) error {
	if err := step.create(); err != nil {
		step.undo()
		return err
	}
	for _, r := range o.resources { // Lambda gives the last version again for a function that has not changed
		if step.kind == "AWS::Lambda::Version" && r.GetType() == step.kind && r.GetState().GetPhysicalId() == step.physical {
			return apierr.BadRequest("A version for this Lambda function exists ( %v ). Modify the function to create a new version.", step.attributes["Version"])
		}
	}
	return nil
}

// change makes a resource what the template says, in place or anew.
func (o *operationRun) change(made, r *statev1.StackResource, step *step) (ok bool) {
	name, was := step.row.name, r.GetState().GetPhysicalId()
	made.State, made.Before, made.Replaced = r.GetState(), r.GetBefore(), r.GetReplaced()
	step.from(r.GetState()).old = decoded(r.GetState().GetProperties())
	named := step.values[name] != nil
	if name != "" && !named && !unnamed(r, name) {
		step.values[name] = step.old[name]
	}
	changed := step.changed()
	if len(changed) == 0 {
		if r.GetDeletionPolicy() != made.GetDeletionPolicy() || r.GetUpdateReplacePolicy() != made.GetUpdateReplacePolicy() || !slices.Equal(r.GetDependsOn(), made.GetDependsOn()) {
			made.Status, made.Timestamp, made.Operation = r.GetStatus(), r.GetTimestamp(), r.GetOperation()
			o.resources[step.id] = made
			o.write(nil, []*statev1.Record{resourceRecord(o.key, made)})
		}
		return true
	}
	if step.row.sole || !slices.ContainsFunc(changed, func(name string) bool { return schemaOf(step.kind).Properties[name].Replaces == "yes" }) {
		if err := o.forbidden("Update:Modify", r); err != nil {
			return o.fail(r, step.id, err)
		}
		if made.Before == nil {
			made.Before = r.GetState()
		}
		if err := step.tryUpdate(); err != nil {
			step.physical, step.declared = cmp.Or(step.physical, was), r.GetState().GetDeclared()
			made.State = stateOf(step) // what is left of the change is for the rollback
			return o.refuse(made, step.physical, "UPDATE", err)
		}
		if made.State = stateOf(step); step.physical != was && schemaOf(step.kind).Properties == nil { // a custom resource that has made another one
			made.Before, made.Replaced = r.GetState(), true
		}
		o.keep(made, was, "UPDATE_IN_PROGRESS", "UPDATE_COMPLETE "+step.note)
		return true
	}
	if err := o.forbidden("Update:Replace", r); err != nil {
		return o.fail(r, step.id, err)
	}
	if !named {
		delete(step.values, name)
		o.name(step)
	}
	step.physical, step.attributes = "", nil
	if err := o.create(step); err != nil {
		return o.refuse(made, "", "UPDATE", err)
	}
	if r.GetReplaced() { // by an update that has failed without a rollback
		_ = o.remove(r, r.GetState()) // it is no part of the stack any more
	} else {
		made.Before = r.GetState() // which is deleted when all else has succeeded
	}
	made.Replaced, made.State = true, stateOf(step)
	o.keep(made, was, "UPDATE_IN_PROGRESS Requested update requires the creation of a new physical resource; hence creating one.",
		"UPDATE_IN_PROGRESS Resource creation Initiated", "UPDATE_COMPLETE "+step.note)
	return true
}

// declared returns a resource as a template has it, and its properties.
func (s *scope) declared(id string) (*statev1.StackResource, values, error) {
	d := s.t.resources[id]
	v, err := s.evaluate(map[string]any{"deletion": d.deletionPolicy, "replacement": d.replacementPolicy, "properties": d.properties})
	if err != nil {
		return nil, nil, err
	}
	all := v.(map[string]any)
	deletion, isText := all["deletion"].(string)
	replacement, alsoText := all["replacement"].(string)
	if !isText || !alsoText {
		return nil, nil, templateError("DeletionPolicy and UpdateReplacePolicy must be strings")
	}
	made := &statev1.StackResource{LogicalId: id, Type: d.kind, DependsOn: s.t.dependencies(id), DeletionPolicy: deletion, UpdateReplacePolicy: replacement}
	now, err := schemaOf(d.kind).typed(all["properties"].(map[string]any), "")
	return made, now, err
}

// public returns the properties of a resource as events show them: without secrets.
func (s *scope) public(id string, properties values) string {
	masked, secrets := *s, strings.Contains(asText(s.t.resources[id].properties), "{{resolve:")
	masked.values, masked.outside = maps.Clone(s.values), discreet(s.outside)
	for name := range s.t.parameters {
		if s.t.secret(name) {
			masked.values[name], secrets = "****", true
		}
	}
	if !secrets {
		return asText(properties)
	}
	v, _ := masked.evaluate(s.t.resources[id].properties) // what can't be made of stars is left out
	return asText(shown(v))
}

// step prepares the calls that a resource needs.
func (o *operationRun) step(kind, id string, now values) *step {
	stack := o.stack.GetStack()
	return &step{server: o.server, ctx: o.ctx, operation: o.stack.GetOperation().GetId(), stack: stack.GetStackName(), stackID: stack.GetStackId(), kind: kind, row: rowOf(kind), id: id, values: now, err: o.err,
		undoable: o.stack.GetCurrent() != nil && !o.stack.GetOperation().GetDisableRollback()}
}

func stateOf(s *step) *statev1.StackResourceState {
	return &statev1.StackResourceState{PhysicalId: s.physical, Properties: asText(s.values), Attributes: asText(s.attributes), Declared: s.declared}
}

// name gives a resource a name of its own if the template has none: those of the stack and the
// resource with 12 random characters.
func (o *operationRun) name(step *step) {
	row, now, id := step.row, step.values, step.id
	if row.name == "" || now[row.name] != nil || now["Body"] != nil || now["BodyS3Location"] != nil { // the definition of an API names it
		return
	}
	stack := o.stack.GetStack().GetStackName()
	if row.longest == 2048 { // of SSM, whose names have no stack
		stack = "CFN"
	}
	random := "-" + step.random()
	if row.lower {
		stack, id, random = strings.ToLower(stack), strings.ToLower(id), strings.ToLower(random)
	}
	most := row.longest - len(random) - 1
	if len(stack)+len(id) > most {
		stack = stack[:min(len(stack), max(most/2, most-len(id)))]
		id = id[:min(len(id), most-len(stack))]
	}
	now[row.name] = stack + "-" + id + random
}

// tagged adds the tags of the stack to the properties of a resource that can have some. Its own win.
func (s *scope) tagged(kind, id string, now values, tags []*cfnv1.Tag) values {
	property := schemaOf(kind).Tags.Property
	if property == "" {
		return now
	}
	all := map[string]any{"aws:cloudformation:stack-name": s.values["AWS::StackName"], "aws:cloudformation:stack-id": s.values["AWS::StackId"], "aws:cloudformation:logical-id": id}
	for _, t := range tags {
		all[t.GetKey()] = t.GetValue()
	}
	maps.Copy(all, mapOf(now[property]))
	out := maps.Clone(now)
	if out[property] = any(all); schemaOf(kind).Tags.Variant != "map" {
		out[property] = tagList(all)
	}
	return out
}

// refuse notes that a service has refused a call.
func (o *operationRun) refuse(r *statev1.StackResource, physical, verb string, err error) (ok bool) {
	o.keep(r, physical, verb+"_IN_PROGRESS", verb+"_FAILED "+o.refusal(err))
	return false
}

// refusal returns the words of a service. If it could not even be asked, the operation stops here, and
// another leader tries again.
func (o *operationRun) refusal(err error) string {
	if o.err = cmp.Or(o.err, o.ctx.Err()); o.err == nil && unavailable(err) {
		o.err = err
	}
	return apierr.FromGRPC(err).Message
}

// fail notes that a resource could not even be tried.
func (o *operationRun) fail(r *statev1.StackResource, id string, err error) (ok bool) {
	verb := "UPDATE"
	if r == nil {
		verb, r = "CREATE", &statev1.StackResource{LogicalId: id, Type: o.scope.t.resources[id].kind, DeletionPolicy: "Delete"}
	}
	o.keep(r, r.GetState().GetPhysicalId(), verb+"_FAILED "+apierr.FromGRPC(err).Message)
	return false
}
