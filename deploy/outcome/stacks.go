package outcome

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/resourcetype"
	"github.com/posternhq/postern/internal/aws/stackreason"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/projectcheck"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// skipTag is the tag with which a user asks one stack to skip what Postern lacks.
	skipTag = "postern:skip-unknown"
	// maxNames limits the resources that one omission lists.
	maxNames = 8

	repairFunction = "The resource's function runs on this machine. Install the package that its error names, or correct the function."
)

// stack is a stack with its history.
type stack struct {
	*statev1.Stack
	key state.Key
	// events is in chronological order.
	events     []*cfnv1.StackEvent
	changeSets []*cfnv1.DescribeChangeSetResponse
}

// stacks maps the IDs of stacks to the stacks, including those that were deleted.
type stacks map[string]*stack

func readStacks(v *state.View) stacks {
	all := stacks{}
	for r := range v.All(statev1.Type_TYPE_STACK) {
		s := &stack{Stack: r.GetStack(), key: state.KeyOf(r.GetKey())}
		_, uuid, _ := strings.Cut(s.key.ID, "/")
		for event := range v.List(statev1.Type_TYPE_STACK_EVENT, s.key.Account, s.key.Region, uuid+"/") {
			s.events = append(s.events, event.GetStackEvent())
		}
		for set := range v.List(statev1.Type_TYPE_CHANGE_SET, s.key.Account, s.key.Region, uuid+"/") {
			s.changeSets = append(s.changeSets, set.GetChangeSet().GetDescribed())
		}
		all[s.GetStack().GetStackId()] = s
	}
	return all
}

// HasBusyStack reports whether an operation runs on a stack. A command need not wait for the stacks that it creates.
func HasBusyStack(v *state.View) bool {
	for r := range v.All(statev1.Type_TYPE_STACK) {
		if isBusy(r.GetStack().GetStack()) {
			return true
		}
	}
	return false
}

func isBusy(s *cfnv1.Stack) bool {
	return s.GetRootId() == "" && strings.HasSuffix(s.GetStackStatus(), "_IN_PROGRESS") && s.GetStackStatus() != "REVIEW_IN_PROGRESS"
}

// roots returns the newest root stack of each name, because a command may replace a stack that has failed.
func (all stacks) roots() []*stack {
	newest := map[[3]string]*stack{}
	for _, s := range all {
		name := [3]string{s.key.Account, s.key.Region, s.GetStack().GetStackName()}
		isNewer := newest[name] == nil || s.GetStack().GetCreationTime() > newest[name].GetStack().GetCreationTime()
		if s.GetStack().GetRootId() == "" && isNewer {
			newest[name] = s
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b *stack) int { return cmp.Compare(a.key.ID, b.key.ID) })
}

// pathOf names a stack by its root and the logical IDs below it, because the name of a nested stack is random.
func (all stacks) pathOf(s *stack) string {
	parent := all[s.GetStack().GetParentId()]
	if parent == nil {
		return s.GetStack().GetStackName()
	}
	for _, e := range parent.events {
		if e.GetPhysicalResourceId() == s.GetStack().GetStackId() {
			return all.pathOf(parent) + "/" + e.GetLogicalResourceId()
		}
	}
	return all.pathOf(parent) + "/" + s.GetStack().GetStackName()
}

func isOfStackItself(e *cfnv1.StackEvent) bool { return e.GetPhysicalResourceId() == e.GetStackId() }

// failures returns the events that have failed the stack since its last successful operation. If no resource has
// failed, as with an invalid output, the result is the stack's own event.
func (s *stack) failures() []*cfnv1.StackEvent {
	var ofResources, ofStack []*cfnv1.StackEvent
	for _, e := range s.events {
		status := e.GetResourceStatus()
		hasFailed := status == "CREATE_FAILED" || status == "UPDATE_FAILED" || status == "IMPORT_FAILED"
		switch {
		case !isOfStackItself(e):
			if hasFailed {
				ofResources = append(ofResources, e)
			}
		case status == "CREATE_COMPLETE" || status == "UPDATE_COMPLETE" || status == "IMPORT_COMPLETE":
			ofResources = nil
			ofStack = nil
		case ofStack == nil && (hasFailed || strings.Contains(status, "ROLLBACK")):
			ofStack = []*cfnv1.StackEvent{e}
		}
	}
	if ofResources != nil {
		return ofResources
	}
	return ofStack
}

var typeName = pattern.Lazy(`AWS::\w+::\w+`)

func isPartOfPath(kind string) bool { return resourcetype.Of(kind).Has(resourcetype.OnPath) }

// isNeeded reports whether the callers of an API are unknown without a resource of the type, whatever it refers to.
func isNeeded(kind string) bool {
	return resourcetype.Of(kind).Has(resourcetype.OnPath | resourcetype.Runs)
}

func isCustom(kind string) bool {
	return strings.HasPrefix(kind, "Custom::") || kind == "AWS::CloudFormation::CustomResource"
}

// effectOfFailure says whether the resources that a failed stack lacks can explain a defect.
func (s *stack) effectOfFailure() projectcheck.Effect {
	version := cmp.Or(s.GetNext(), s.GetCurrent())
	template := cmp.Or(version.GetProcessed(), version.GetTemplate())
	hasPath := slices.ContainsFunc(typeName().FindAllString(template, -1), isPartOfPath)
	// After the rollback of an update, the stack no longer has the template that failed.
	if template == "" || strings.HasPrefix(s.GetStack().GetStackStatus(), "UPDATE") || hasPath {
		return projectcheck.Interrupts
	}
	return projectcheck.MayMatter
}

func (all stacks) ofFailures() (omissions []projectcheck.Omission) {
	for _, root := range all.roots() {
		omissions = append(omissions, all.explainFailure(root, root)...)
		omissions = append(omissions, root.failedChangeSets()...)
		if s := root.GetStack(); isBusy(s) {
			omissions = append(omissions, projectcheck.Omission{
				Subject: s.GetStackName() + ":unfinished",
				Cause:   fmt.Sprintf("The stack %s is still in the status %s.", s.GetStackName(), s.GetStackStatus()),
				Fix:     "Let the command wait for the stack, or raise --timeout.",
				Effect:  projectcheck.Interrupts,
			})
		}
	}
	return omissions
}

// explainFailure returns the resources at which a stack has failed. It follows failures into nested stacks.
func (all stacks) explainFailure(s, root *stack) (omissions []projectcheck.Omission) {
	for _, e := range s.failures() {
		o := projectcheck.Omission{
			Subject: all.pathOf(s),
			Fix:     "Correct the template, or deploy what the stack needs first.",
			Effect:  root.effectOfFailure(),
		}
		culprit := "it"
		if !isOfStackItself(e) {
			o.Subject += "/" + e.GetLogicalResourceId()
			culprit = fmt.Sprintf("%s (%s)", e.GetLogicalResourceId(), e.GetResourceType())
			if isCustom(e.GetResourceType()) {
				o.Fix = repairFunction
			}
			if nested := all[e.GetPhysicalResourceId()]; nested != nil && len(nested.failures()) > 0 {
				omissions = append(omissions, all.explainFailure(nested, root)...)
				continue
			}
		}
		o.Cause = fmt.Sprintf("The stack %s has the status %s, because %s failed: %s.", root.GetStack().GetStackName(),
			root.GetStack().GetStackStatus(), culprit, asClause(e.GetResourceStatusReason()))
		omissions = append(omissions, o)
	}
	return omissions
}

// ofAbandoning returns the resources past whose failures stacks have continued.
func (all stacks) ofAbandoning() (omissions []projectcheck.Omission) {
	for _, s := range all {
		if s.GetStack().GetStackStatus() == "DELETE_COMPLETE" {
			continue
		}
		for _, e := range s.events {
			if failure := stackreason.Parse(e.GetResourceStatusReason()).Abandoned; failure != "" {
				omissions = append(omissions, describeAbandoned(all.pathOf(s)+"/"+e.GetLogicalResourceId(), e.GetResourceType(), failure))
			}
		}
	}
	slices.SortStableFunc(omissions, func(a, b projectcheck.Omission) int { return cmp.Compare(a.Subject, b.Subject) })
	return slices.CompactFunc(omissions, func(a, b projectcheck.Omission) bool { return a.Subject == b.Subject })
}

func describeAbandoned(subject, kind, failure string) projectcheck.Omission {
	o := projectcheck.Omission{Subject: subject, Fix: acceptIfUnrelated}
	why := "depends on a made-up value, and failed"
	switch {
	case isCustom(kind):
		why = "failed"
		o.Fix += " " + repairFunction
		o.Effect = projectcheck.MayMatter
	case kind == "AWS::CloudFormation::WaitCondition":
		why = "failed"
	case resourcetype.Of(kind).Has(resourcetype.OnPath | resourcetype.Party):
		o.Fix = "Pass a real value for the check, for example as a parameter. If the error has another cause, correct the template."
		o.Effect = projectcheck.Interrupts
	}
	o.Cause = fmt.Sprintf("The check has continued past %s (%s), which %s: %s.", subject, kind, why, asClause(failure))
	return o
}

// stackFrame matches a line of a JavaScript stack trace, which CDK's custom resources include in their reasons.
var stackFrame = pattern.Lazy(`\n\s+at .*`)

// asClause returns a status reason on one line, without a final period.
func asClause(reason string) string {
	return strings.TrimSuffix(strings.Join(strings.Fields(stackFrame().ReplaceAllString(reason, "")), " "), ".")
}

// failedChangeSets returns the change sets that have failed since the stack's last operation began.
func (s *stack) failedChangeSets() (omissions []projectcheck.Omission) {
	shown := s.GetStack()
	for _, set := range s.changeSets {
		isOutdated := shown.GetStackStatus() != "REVIEW_IN_PROGRESS" &&
			set.GetCreationTime() < max(shown.GetCreationTime(), shown.GetLastUpdatedTime())
		if set.GetStatus() != "FAILED" || isOutdated || stackreason.Parse(set.GetStatusReason()).HasNoChanges {
			continue
		}
		omissions = append(omissions, projectcheck.Omission{
			Subject: shown.GetStackName() + ":change-set",
			Cause:   fmt.Sprintf("A change set of the stack %s failed: %s.", shown.GetStackName(), asClause(set.GetStatusReason())),
			Fix:     "Correct the template, or deploy what the stack needs first.",
			Effect:  projectcheck.Interrupts,
		})
	}
	return omissions
}

// asksToSkip reports whether a stack has the tag that allows skipping. Nested stacks inherit tags.
func (s *stack) asksToSkip() bool {
	return slices.ContainsFunc(cmp.Or(s.GetNext(), s.GetCurrent()).GetTags(), func(t *cfnv1.Tag) bool {
		return t.GetKey() == skipTag && t.GetValue() == "true"
	})
}

// skip is a resource type, or a property of one, that stacks have left out for one reason.
type skip struct{ kind, property, why string }

func (k skip) isBystander() bool { return k.property == "" && !isNeeded(k.kind) }

// ofSkipping returns one omission for each type and each property that stacks have left out. If the user has asked for
// skipping, it returns only the bystanders.
func (d *Deployment) ofSkipping(all stacks) (omissions []projectcheck.Omission) {
	resources := map[skip][]string{}
	for _, s := range all {
		if s.GetStack().GetStackStatus() == "DELETE_COMPLETE" {
			continue
		}
		for _, e := range s.events {
			add := func(k skip) {
				if k.isBystander() || !d.AllowsSkipping && !s.asksToSkip() {
					resources[k] = append(resources[k], all.pathOf(s)+"/"+e.GetLogicalResourceId())
				}
			}
			reason := stackreason.Parse(e.GetResourceStatusReason())
			if reason.Skipped != "" {
				add(skip{kind: e.GetResourceType(), why: strings.TrimSuffix(reason.Skipped, ".")})
				continue
			}
			for _, property := range reason.Dropped {
				add(skip{kind: e.GetResourceType(), property: property})
			}
		}
	}
	for k, names := range resources {
		slices.Sort(names)
		omissions = append(omissions, d.describeSkip(k, progress.Names(slices.Compact(names), maxNames)))
	}
	slices.SortFunc(omissions, func(a, b projectcheck.Omission) int { return cmp.Compare(a.Cause, b.Cause) })
	return omissions
}

func (d *Deployment) describeSkip(k skip, names string) projectcheck.Omission {
	o := projectcheck.Omission{Subject: k.kind, Cause: fmt.Sprintf("The check has left out %s: %s.", names, k.why), Fix: acceptIfUnrelated}
	if k.property != "" {
		o.Subject += "." + k.property
		o.Cause = fmt.Sprintf("The check has deployed %s without %s, which Postern lacks.", names, k.property)
	}
	if service, _, _ := strings.Cut(strings.TrimPrefix(k.kind, "AWS::"), "::"); d.emulatorHelps(strings.ToLower(service)) {
		o.Fix += useEmulator
	}
	o.IsBystander = k.isBystander()
	if isPartOfPath(k.kind) {
		o.Effect = projectcheck.MayMatter
	}
	return o
}
