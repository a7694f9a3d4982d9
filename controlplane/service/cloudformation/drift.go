package cloudformation

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// step prepares calls of the caller for a resource as it is.
func (s *Server) step(ctx context.Context, r *statev1.StackResource) *step {
	kind := r.GetType()
	return (&step{server: s, ctx: envelope.ForCaller(ctx), operation: s.cfg.UUID(), id: r.GetLogicalId(), kind: kind, row: rowOf(kind)}).from(r.GetState())
}

// detect compares a resource with what its template has made it. declared are the properties that
// the template sets: only they count.
func (s *Server) detect(ctx context.Context, stack string, r *statev1.StackResource, declared map[string]any) (*cfnv1.StackResourceDrift, error) {
	found := &cfnv1.StackResourceDrift{
		StackId: new(stack), LogicalResourceId: new(r.GetLogicalId()), PhysicalResourceId: new(r.GetState().GetPhysicalId()), ResourceType: new(r.GetType()),
		StackResourceDriftStatus: new("NOT_CHECKED"), Timestamp: new(s.now()),
	}
	step := s.step(ctx, r)
	if step.row.read == "" {
		return found, nil
	}
	is := step.read()
	if step.err != nil {
		return nil, step.err
	}
	if is == nil {
		found.StackResourceDriftStatus = new("DELETED")
		return found, nil
	}
	if step.readRest(is); step.err != nil {
		return nil, step.err
	}
	caller := service.CallerOf(ctx)
	c := comparison{policy.Target{Region: caller.Region, Account: caller.Account, APIID: step.physical}}
	expected, actual := map[string]any{}, map[string]any{}
	for _, name := range keysOf(step.values) {
		want := step.values[name]
		if name == "Tags" || declared[name] == nil || step.isIdle(name) {
			continue
		}
		if got, comparable := c.shownLike(is, cmp.Or(otherNames[name], name), want); comparable {
			expected[name], actual[name] = want, got
			found.PropertyDifferences = append(found.PropertyDifferences, differences("/"+name, want, got)...)
		}
	}
	maps.DeleteFunc(actual, func(_ string, v any) bool { return v == nil })
	found.ExpectedProperties, found.ActualProperties = new(asText(shown(expected))), new(asText(shown(actual)))
	if found.StackResourceDriftStatus = new("IN_SYNC"); len(found.PropertyDifferences) > 0 {
		found.StackResourceDriftStatus = new("MODIFIED")
	}
	return found, nil
}

// aligned has what there is for each item of a property that is a list of structures, nil for one that is gone.
type aligned []any

// readRest adds the properties that the description of a resource lacks, or has in another form.
func (s *step) readRest(is answer) {
	switch s.noun() {
	case "Method":
		is["integration"] = is["methodintegration"]
	case "Stage":
		var all aligned
		for _, setting := range listOf(s.values["MethodSettings"]) {
			found := mapOf(is["methodsettings"])[methodPath(setting)[1:]]
			if len(settingPatches(nil, []any{setting})) == 0 { // it names a method, and sets nothing
				found = answer{}
			}
			all = append(all, found)
		}
		is["methodsettings"] = all
	case "VPC":
		for _, name := range []string{"enableDnsHostnames", "enableDnsSupport"} {
			is[plainName(name)] = s.do("DescribeVpcAttribute", values{"Attribute": name}).get(name + ".value")
		}
	case "Role": // to which other resources may add policies
		attached, inline := []any{}, aligned{}
		for _, one := range s.run("iam.ListAttachedRolePolicies", values{"RoleName": s.physical}).list("attached_policies") {
			if arn := one.get("policy_arn"); slices.Contains(listOf(s.values["ManagedPolicyArns"]), any(arn)) {
				attached = append(attached, arn)
			}
		}
		for _, one := range listOf(s.values["Policies"]) {
			found, err := s.call("iam.GetRolePolicy", values{"RoleName": s.physical, "PolicyName": mapOf(one)["PolicyName"]})
			if inline = append(inline, found); gone(err) {
				inline[len(inline)-1] = nil
			} else {
				s.err = cmp.Or(s.err, err)
			}
		}
		is["managedpolicyarns"], is["policies"] = attached, inline
	}
}

// comparison is that of one resource. Policies may name it.
type comparison struct{ policy.Target }

// shownLike returns a member of an answer in the form of the property that it is compared with. Some
// can't be compared: services have no such member, or give lists of structures another form.
func (c comparison) shownLike(is answer, name string, want any) (got any, comparable bool) {
	word, scalar := text(want)
	got, known := is[plainName(name)]
	switch got := got.(type) {
	case string:
		if scalar {
			return got, true
		}
		return c.document(got, want)
	case answer:
		members, isObject := want.(map[string]any)
		out := map[string]any{}
		for name, want := range members {
			if got, comparable := c.shownLike(got, name, want); comparable && got != nil {
				out[name] = got
			} else if !comparable {
				out[name] = want
			}
		}
		return out, isObject
	case aligned:
		out := []any{}
		for i, item := range got {
			if one, _ := c.shownLike(answer{"item": item}, "item", listOf(want)[i]); one != nil {
				out = append(out, one)
			}
		}
		return out, true
	case map[string]any:
		return got, !hasStructures(slices.Collect(maps.Values(got)))
	case []any:
		list, isList := want.([]any)
		if len(lacking(got, list))+len(lacking(list, got)) == 0 { // services order lists as they like
			return want, isList
		}
		return got, isList && !hasStructures(got) && !slices.ContainsFunc(list, func(v any) bool { _, ok := v.(values); return ok })
	}
	return nil, known && word != "" && word != "false" && word != "0"
}

// document returns a document that a service has as text. A policy that means the same is the same:
// services write it in a form of their own.
func (c comparison) document(stored string, want any) (got any, comparable bool) {
	if plain, err := url.PathUnescape(stored); err == nil && strings.HasPrefix(stored, "%") { // as IAM gives it
		stored = plain
	}
	stored = strings.ReplaceAll(stored, `\"`, `"`)
	before, err := policy.Parse([]byte(asText(want)))
	now, other := policy.Parse([]byte(stored))
	if err == nil && other == nil {
		if bytes.Equal(before.Normalize(c.Target), now.Normalize(c.Target)) {
			return want, true
		}
	}
	return decoded(stored), json.Valid([]byte(stored))
}

// differences returns those between two values at a path.
func differences(path string, want, got any) []*cfnv1.PropertyDifference {
	if same(want, got) {
		return nil
	}
	a, isObject := want.(map[string]any)
	b, alsoObject := got.(map[string]any)
	if !isObject || !alsoObject {
		d := &cfnv1.PropertyDifference{PropertyPath: new(path), ExpectedValue: new(asText(shown(want))), ActualValue: new(asText(shown(got))), DifferenceType: new("NOT_EQUAL")}
		if got == nil {
			d.DifferenceType, d.ActualValue = new("REMOVE"), new("null")
		} else if want == nil {
			d.DifferenceType, d.ExpectedValue = new("ADD"), new("null")
		}
		return []*cfnv1.PropertyDifference{d}
	}
	var all []*cfnv1.PropertyDifference
	for _, name := range keysOf(a, b) {
		all = append(all, differences(path+"/"+name, a[name], b[name])...)
	}
	return all
}

// check detects the drift of some resources of a stack, all if none are named, and keeps what it finds.
func (s *Server) check(ctx context.Context, name string, ids []string) (id string, found []*cfnv1.StackResourceDrift, err error) {
	v, r, err := s.stackOf(ctx, name, 0, existing)
	if err != nil {
		return "", nil, err
	}
	stack := shownStack(r)
	if stack.GetStackStatus() == deleteComplete {
		return "", nil, invalid("Stack with id %s does not exist", name)
	}
	if strings.HasSuffix(stack.GetStackStatus(), "_IN_PROGRESS") {
		return "", nil, invalid("Stack [%s] is in %s state; its drift can be detected when that has ended", stack.GetStackName(), stack.GetStackStatus())
	}
	t, err := templateOf(cmp.Or(r.GetStack().GetCurrent(), r.GetStack().GetNext()))
	if err != nil {
		return "", nil, err
	}
	key := state.KeyOf(r.GetKey())
	all := resourcesOf(v, key)
	if len(ids) == 0 {
		ids = slices.Sorted(maps.Keys(all))
		ids = slices.DeleteFunc(ids, func(id string) bool { return t.resources[id] == nil }) // what an update could not delete
	}
	for _, id := range ids {
		if all[id] == nil || t.resources[id] == nil {
			return "", nil, noResource(id, stack.GetStackName())
		}
		one, err := s.detect(ctx, stack.GetStackId(), all[id], t.resources[id].properties)
		if err != nil {
			return "", nil, err
		}
		found = append(found, one)
	}
	id = s.cfg.UUID()
	_, err = service.Commit(ctx, s.cfg.Config, func(v *state.View) (*statev1.Txn, error) {
		now, resources := v.Get(key), resourcesOf(v, key)
		if now == nil || inProgress(shownStack(now).GetStackStatus()) {
			return nil, invalid("Stack [%s] has changed while its drift was detected", name)
		}
		stack := proto.CloneOf(now.GetStack())
		txn := &statev1.Txn{Guards: []*statev1.Guard{service.Guard(now)}, Puts: []*statev1.Record{state.NewRecord(key, stack)}}
		for _, one := range found {
			if of := resources[one.GetLogicalResourceId()]; of != nil {
				of.Drift = one
				txn.Puts = append(txn.Puts, resourceRecord(key, of))
			}
		}
		status := "IN_SYNC"
		if drifted(resources) > 0 {
			status = "DRIFTED"
		}
		stack.DriftDetection, stack.Stack.DriftInformation = id, &cfnv1.StackDriftInformation{StackDriftStatus: new(status), LastCheckTimestamp: new(s.now())}
		return txn, nil
	})
	return id, found, err
}

func drifted(resources map[string]*statev1.StackResource) (n int32) {
	for _, r := range resources {
		if status := r.GetDrift().GetStackResourceDriftStatus(); status == "MODIFIED" || status == "DELETED" {
			n++
		}
	}
	return n
}

// DetectStackDrift implements the service. It answers when the detection has ended.
func (s *Server) DetectStackDrift(ctx context.Context, req *cfnv1.DetectStackDriftRequest) (*cfnv1.DetectStackDriftResponse, error) {
	id, _, err := s.check(ctx, req.GetStackName(), req.GetLogicalResourceIds())
	return &cfnv1.DetectStackDriftResponse{StackDriftDetectionId: &id}, err
}

// DetectStackResourceDrift implements the service.
func (s *Server) DetectStackResourceDrift(ctx context.Context, req *cfnv1.DetectStackResourceDriftRequest) (*cfnv1.DetectStackResourceDriftResponse, error) {
	_, found, err := s.check(ctx, req.GetStackName(), []string{req.GetLogicalResourceId()})
	if err != nil {
		return nil, err
	}
	return &cfnv1.DetectStackResourceDriftResponse{StackResourceDrift: found[0]}, nil
}

// DescribeStackDriftDetectionStatus implements the service.
func (s *Server) DescribeStackDriftDetectionStatus(ctx context.Context, req *cfnv1.DescribeStackDriftDetectionStatusRequest) (*cfnv1.DescribeStackDriftDetectionStatusResponse, error) {
	v, err := service.View(ctx, s.cfg.Config)
	if err != nil {
		return nil, err
	}
	c := service.CallerOf(ctx)
	for r := range v.List(statev1.Type_TYPE_STACK, c.Account, c.Region, "") {
		if r.GetStack().GetDriftDetection() == req.GetStackDriftDetectionId() {
			drift := shownStack(r).GetDriftInformation()
			return &cfnv1.DescribeStackDriftDetectionStatusResponse{
				StackId: shownStack(r).StackId, StackDriftDetectionId: req.StackDriftDetectionId, StackDriftStatus: drift.StackDriftStatus, DetectionStatus: new("DETECTION_COMPLETE"),
				DriftedStackResourceCount: new(drifted(resourcesOf(v, state.KeyOf(r.GetKey())))), Timestamp: drift.LastCheckTimestamp,
			}, nil
		}
	}
	return nil, invalid("Drift detection with id %s does not exist, or a later one has replaced it", req.GetStackDriftDetectionId())
}

// DescribeStackResourceDrifts implements the service.
func (s *Server) DescribeStackResourceDrifts(ctx context.Context, req *cfnv1.DescribeStackResourceDriftsRequest) (*cfnv1.DescribeStackResourceDriftsResponse, error) {
	v, r, err := s.stackOf(ctx, req.GetStackName(), 0, existing)
	if err != nil {
		return nil, err
	}
	answer := &cfnv1.DescribeStackResourceDriftsResponse{}
	all := resourcesOf(v, state.KeyOf(r.GetKey()))
	for _, id := range slices.Sorted(maps.Keys(all)) {
		r := all[id]
		status := r.GetDrift().GetStackResourceDriftStatus()
		if filters := req.GetStackResourceDriftStatusFilters(); status != "" && (len(filters) == 0 && status != "NOT_CHECKED" || slices.Contains(filters, status)) {
			answer.StackResourceDrifts = append(answer.StackResourceDrifts, r.GetDrift())
		}
	}
	return answer, nil
}
