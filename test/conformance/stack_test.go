package conformance

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/test/poll"
)

// wait returns when no operation is in progress, as the SDKs' waiters do. It records the stack's resources by their
// logical IDs.
func (r *replay) wait(params map[string]any) error {
	operation, status := "DescribeStacks", "Stacks.0.StackStatus"
	if params["ChangeSetName"] != nil {
		operation, status = "DescribeChangeSet", "Status"
	}
	var failed error
	poll.Until(r.t, operation, func() bool {
		answer, err := r.clients.invoke(r.ctx, "cloudformation", operation, params)
		now, _ := partOf(answer, status).(string)
		failed = err
		return err != nil || now == "REVIEW_IN_PROGRESS" || !strings.HasSuffix(now, "_IN_PROGRESS")
	})
	if failed != nil || operation == "DescribeChangeSet" {
		return failed
	}
	answer, err := r.clients.invoke(r.ctx, "cloudformation", "DescribeStackResources", params)
	resources, _ := answer["StackResources"].([]any)
	for _, one := range resources {
		id, _ := partOf(one, "LogicalResourceId").(string)
		r.newest[strings.ToLower(id)], _ = partOf(one, "PhysicalResourceId").(string)
	}
	return err
}

// partOf returns the part of a response that a recording shows. The path consists of members and indexes, and may begin
// with the name of a format for a stack's events. Outputs and tags are objects in the recordings.
func partOf(answer any, path string) any {
	if form, rest, ok := strings.Cut(path, " by resource"); ok {
		answer, path = byResource(answer, form == "all events"), strings.TrimPrefix(rest, ".")
	} else if path == "events in order" {
		return inOrder(answer)
	}
	for name := range strings.SplitSeq(path, ".") {
		switch at := answer.(type) {
		case map[string]any:
			if name != "" {
				answer = at[name]
			}
		case []any:
			if i, err := strconv.Atoi(name); err == nil && i < len(at) {
				answer = at[i]
			}
		}
		if list, ok := answer.([]any); ok && (name == "Outputs" || name == "Tags") {
			pairs := make(map[string]any)
			for _, e := range list {
				key, _ := cmp.Or(partOf(e, "OutputKey"), partOf(e, "Key")).(string)
				pairs[key] = cmp.Or(partOf(e, "OutputValue"), partOf(e, "Value"))
			}
			answer = pairs
		}
	}
	return answer
}

// byResource groups the events of a stack by resource. If all is true, the newest event comes first; otherwise the
// events are in the order that thinned returns.
func byResource(answer any, all bool) map[string]any {
	events, _ := partOf(answer, "StackEvents").([]any)
	if !all {
		events = thinned(events)
	}
	out := make(map[string]any)
	for _, e := range events {
		id, _ := partOf(e, "LogicalResourceId").(string)
		if partOf(e, "ResourceType") == "AWS::CloudFormation::Stack" {
			id = "Stack"
		}
		list, _ := out[id].([]any)
		out[id] = append(list, e)
	}
	return out
}

// inOrder returns the resource and the status of each event.
func inOrder(answer any) (out []any) {
	events, _ := partOf(answer, "StackEvents").([]any)
	for _, e := range thinned(events) {
		out = append(out, []any{partOf(e, "LogicalResourceId"), partOf(e, "ResourceStatus")})
	}
	return out
}

// thinned returns events oldest first, as some recordings have them. It omits the cleanup after an update, repeated
// statuses, and details.
func thinned(events []any) (out []any) {
	last := make(map[any]any) // latest status by resource
	for _, e := range slices.Backward(events) {
		event, _ := e.(map[string]any)
		id, status := event["LogicalResourceId"], event["ResourceStatus"]
		if status == "UPDATE_COMPLETE_CLEANUP_IN_PROGRESS" {
			continue
		}
		event = maps.Clone(event)
		for _, detail := range []string{"EventId", "StackId", "StackName", "ResourceProperties", "ResourceStatusReason"} {
			delete(event, detail)
		}
		if last[id] == status { // Keep the later event, which has the physical ID.
			i := len(out) - 1
			for partOf(out[i], "LogicalResourceId") != id {
				i--
			}
			out[i] = event
			continue
		}
		last[id] = status
		out = append(out, event)
	}
	return out
}
