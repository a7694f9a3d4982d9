// Package remote manages one resource on the server that --other-services names. The resource is the only
// resource of a stack on that server, so one mechanism serves every type that the server implements.
//
// Emulators report success for things that they do not do, so the package checks each result. Every
// operation can be repeated, because a new leader resumes an interrupted deployment. The package is
// stateless.
package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrIgnored means that the server accepts a request for a resource but does not carry it out.
var ErrIgnored = errors.New("the server ignores the request")

const (
	// settleTimeout limits the wait for an operation that the server runs in the background.
	settleTimeout = 10 * time.Minute
	pollInterval  = 200 * time.Millisecond

	// rehearsalAccount is the account in which Update tries a change first. No user's data is there.
	rehearsalAccount = "000000000001"
)

// Resource is a resource on the other server.
type Resource struct {
	// Stack is the name of the stack that holds the resource on the other server.
	Stack      string
	LogicalID  string
	Type       string
	Properties map[string]any
	// Attributes lists the attributes that the type has on AWS.
	Attributes []string
}

// Result describes a resource that exists.
type Result struct {
	// PhysicalID is the value of Ref. It is empty if the server does not report one.
	PhysicalID string
	// Attributes holds the values of the attributes that the server implements.
	Attributes map[string]string
}

// Create creates a resource. If it fails, it deletes the resource's stack. It returns ErrIgnored if the
// server does not implement the type.
func (s Server) Create(ctx context.Context, r Resource) (Result, error) {
	physical, err := s.create(ctx, r)
	if err == nil {
		return s.result(ctx, r, physical)
	}
	if isRefusal(err) || errors.Is(err, ErrIgnored) {
		// The cause of the failure matters more than an empty stack that stays behind.
		_ = s.Delete(ctx, r.Stack)
	}
	return Result{}, err
}

func (s Server) create(ctx context.Context, r Resource) (physical string, err error) {
	// The stack already exists if an earlier leader has begun this step.
	existing, err := s.settled(ctx, r.Stack)
	if err == nil && existing == nil {
		err = s.call(ctx, "CreateStack", r.Stack, r.template(nil), nil)
	}
	if err != nil {
		return "", err
	}
	return s.check(ctx, r)
}

// Update changes a resource in place from the properties before. It creates the resource again if the
// server has lost it, as moto does when it restarts. It returns ErrIgnored, and changes nothing, if the
// server cannot update the type.
func (s Server) Update(ctx context.Context, r Resource, before map[string]any) (Result, error) {
	existing, err := s.settled(ctx, r.Stack)
	switch {
	case err != nil:
		return Result{}, err
	case existing == nil:
		return s.Create(ctx, r)
	case r.Type == tableType:
		return s.updateTable(ctx, r, before)
	case s.ignoresUpdate(ctx, r, before):
		return Result{}, ErrIgnored
	}
	physical, err := s.update(ctx, r)
	if err != nil {
		return Result{}, err
	}
	return s.result(ctx, r, physical)
}

func (s Server) update(ctx context.Context, r Resource) (physical string, err error) {
	if err := s.updateStack(ctx, r.Stack, r.template(nil)); err != nil {
		return "", err
	}
	return s.check(ctx, r)
}

func (s Server) updateStack(ctx context.Context, stack, template string) error {
	err := s.call(ctx, "UpdateStack", stack, template, nil)
	// AWS and moto use different words for an update that changes nothing.
	if says(err, "No updates") || says(err, "already exists") && says(err, "Stack ["+stack+"]") {
		return nil
	}
	return err
}

// ignoresUpdate tries an update on a copy of the resource in another account. The real resource cannot be
// used for that: when moto ignores an update, it also drops the resource from its stack, and can then never
// delete it.
func (s Server) ignoresUpdate(ctx context.Context, r Resource, before map[string]any) bool {
	s.Account = rehearsalAccount
	r.Stack += "-rehearsal"
	// A copy that stays behind is out of the user's sight, so a failure to delete it does not matter.
	defer func() { _ = s.Delete(ctx, r.Stack) }()
	original := r
	original.Properties = before
	if _, err := s.create(ctx, original); err != nil {
		// The copy may refer to resources that only the real account has, which says nothing about updates.
		// But a copy that cannot be created because it already exists was dropped in an earlier rehearsal.
		return says(err, "already exists")
	}
	_, err := s.update(ctx, r)
	return errors.Is(err, ErrIgnored)
}

// Delete deletes the stack of a resource, and with it the resource. It succeeds if there is no such stack.
func (s Server) Delete(ctx context.Context, stack string) error {
	if err := s.call(ctx, "DeleteStack", stack, "", nil); err != nil {
		return err
	}
	left, err := s.settled(ctx, stack)
	if err == nil && left != nil {
		return s.failure(ctx, stack, left)
	}
	return err
}

// template returns the template of the resource's stack, with an output for each of the given attributes.
func (r Resource) template(attributes []string) string {
	type object = map[string]any
	properties := object{}
	maps.Copy(properties, r.Properties)
	body := object{"Resources": object{r.LogicalID: object{"Type": r.Type, "Properties": properties}}}
	if len(attributes) > 0 {
		outputs := object{}
		for _, name := range attributes {
			outputs[r.outputKey(name)] = object{"Value": object{"Fn::GetAtt": []string{r.LogicalID, name}}}
		}
		body["Outputs"] = outputs
	}
	// The properties were decoded from JSON or YAML, so they can be encoded.
	text, _ := json.Marshal(body)
	return string(text)
}

// outputKey returns the key of an attribute's output. The attribute's name cannot be the key, because it
// may contain a dot.
func (r Resource) outputKey(attribute string) string {
	return "Attribute" + strconv.Itoa(slices.Index(r.Attributes, attribute))
}

// description is the part of DescribeStacks's response that this package uses.
type description struct {
	StackStatus       string
	StackStatusReason string
	Outputs           []struct{ OutputKey, OutputValue string } `xml:"Outputs>member"`
}

// settled waits until no operation runs on a stack, and returns the stack, or nil if it does not exist.
func (s Server) settled(ctx context.Context, stack string) (*description, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		var response struct {
			Stack description `xml:"DescribeStacksResult>Stacks>member"`
		}
		err := s.call(ctx, "DescribeStacks", stack, "", &response)
		status := response.Stack.StackStatus
		switch {
		case says(err, stack+" does not exist"), status == "DELETE_COMPLETE":
			return nil, nil
		case err != nil:
			return nil, err
		case !strings.HasSuffix(status, "_IN_PROGRESS"):
			return &response.Stack, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("the stack %s on the server of other services is still %s: %w", stack, status, ctx.Err())
		case <-time.After(pollInterval):
		}
	}
}

// check waits for the stack's operation, verifies that the resource exists, and returns its physical ID.
func (s Server) check(ctx context.Context, r Resource) (physical string, err error) {
	stack, err := s.settled(ctx, r.Stack)
	switch {
	case err != nil:
		return "", err
	case stack == nil:
		return "", ErrIgnored
	case stack.StackStatus != "CREATE_COMPLETE" && stack.StackStatus != "UPDATE_COMPLETE":
		return "", s.failure(ctx, r.Stack, stack)
	}
	var response struct {
		Resource struct {
			Type       string `xml:"ResourceType"`
			PhysicalID string `xml:"PhysicalResourceId"`
		} `xml:"DescribeStackResourcesResult>StackResources>member"`
	}
	if err := s.call(ctx, "DescribeStackResources", r.Stack, "", &response); err != nil {
		return "", err
	}
	// moto lists an ignored resource without a type, and LocalStack gives it the ID "unknown".
	if response.Resource.Type != r.Type || response.Resource.PhysicalID == "unknown" {
		return "", ErrIgnored
	}
	return response.Resource.PhysicalID, nil
}

// failure returns the reason why the operation on a stack has failed.
func (s Server) failure(ctx context.Context, name string, stack *description) error {
	var response struct {
		Events []struct{ ResourceStatus, ResourceStatusReason string } `xml:"DescribeStackEventsResult>StackEvents>member"`
	}
	refusal := &Refusal{Code: stack.StackStatus, Message: "the stack " + name + " has failed. " + stack.StackStatusReason}
	// Without the events, the stack's own reason has to suffice.
	_ = s.call(ctx, "DescribeStackEvents", name, "", &response)
	for _, event := range response.Events {
		if strings.HasSuffix(event.ResourceStatus, "_FAILED") && event.ResourceStatusReason != "" {
			refusal.Message = event.ResourceStatusReason
			break
		}
	}
	return refusal
}

// result reads the attributes of a resource that exists. A server refuses the whole template if it lacks
// one attribute, so after a refusal each attribute is requested on its own.
func (s Server) result(ctx context.Context, r Resource, physical string) (Result, error) {
	result := Result{PhysicalID: physical, Attributes: map[string]string{}}
	err := s.readOutputs(ctx, r, r.Attributes, result.Attributes)
	if !isRefusal(err) {
		return result, err
	}
	for _, name := range r.Attributes {
		if err := s.readOutputs(ctx, r, []string{name}, result.Attributes); err != nil && !isRefusal(err) {
			return result, err
		}
	}
	// Remove the last output, because moto cannot describe a stack that has an output which it lacks.
	return result, s.updateStack(ctx, r.Stack, r.template(nil))
}

// readOutputs makes the given attributes the outputs of the resource's stack, and stores their values.
func (s Server) readOutputs(ctx context.Context, r Resource, attributes []string, into map[string]string) error {
	if err := s.updateStack(ctx, r.Stack, r.template(attributes)); err != nil {
		return err
	}
	stack, err := s.settled(ctx, r.Stack)
	if err != nil || stack == nil {
		return err
	}
	if strings.Contains(stack.StackStatus, "ROLLBACK") || strings.HasSuffix(stack.StackStatus, "_FAILED") {
		return &Refusal{Code: stack.StackStatus, Message: stack.StackStatusReason}
	}
	for _, name := range attributes {
		for _, output := range stack.Outputs {
			if output.OutputKey == r.outputKey(name) && output.OutputValue != "" {
				into[name] = output.OutputValue
			}
		}
	}
	return nil
}

// ExceedsServer reports whether an error shows a limit of the server rather than an error in the template.
// That is so if the server ignores the resource, crashes on it, or does not know a resource that it refers
// to, such as a subnet in Postern.
func ExceedsServer(err error) bool {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		return refusal.Status >= 500 || strings.Contains(refusal.Code, "NotFound") || strings.HasPrefix(refusal.Code, "NoSuch")
	}
	return errors.Is(err, ErrIgnored)
}
