package outcome

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/api/awshttp"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/resourcetype"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/projectcheck"
	"github.com/posternhq/postern/internal/sandbox"
)

// Calls records the calls that have failed. The zero value is ready for concurrent use.
type Calls struct {
	mu sync.Mutex
	// failed holds the first call for each subject.
	failed []failedCall
	last   awshttp.Call
}

type failedCall struct {
	awshttp.Call
	// hasRecovered is true if the operation has succeeded since it last failed in this way.
	hasRecovered bool
}

// maxFailedCalls limits the recorded calls, because clients choose the names of operations.
const maxFailedCalls = 1000

// Observe records the outcome of a call.
func (c *Calls) Observe(call awshttp.Call) {
	if call.IsFromFunction {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = call
	if call.Err == nil {
		for i, f := range c.failed {
			if f.Service == call.Service && f.Operation == call.Operation {
				c.failed[i].hasRecovered = true
			}
		}
		return
	}
	if isRoutine(call) {
		return
	}
	if i := slices.IndexFunc(c.failed, func(f failedCall) bool { return subjectOf(f.Call) == subjectOf(call) }); i >= 0 {
		c.failed[i].hasRecovered = false
	} else if len(c.failed) < maxFailedCalls {
		c.failed = append(c.failed, failedCall{Call: call})
	}
}

func appendNew(calls []awshttp.Call, call awshttp.Call) []awshttp.Call {
	if slices.ContainsFunc(calls, func(other awshttp.Call) bool { return subjectOf(other) == subjectOf(call) }) {
		return calls
	}
	return append(calls, call)
}

var (
	readOperation    = pattern.Lazy(`^(Batch)?(Get|List|Describe|Head|Lookup|Search|Query|Scan|Filter|Validate|Test)`)
	removalOperation = pattern.Lazy(`^(Delete|Revoke|Detach|Disassociate|Remove|Untag|Deregister)`)
)

func isUnsupported(call awshttp.Call) bool { return call.Err.Kind == apierr.KindUnsupported }

func createsOrChanges(call awshttp.Call) bool {
	return !readOperation().MatchString(call.Operation) && !removalOperation().MatchString(call.Operation)
}

func isRefusedDeployment(call awshttp.Call) bool {
	return call.Service == "apigateway" && call.Operation == "CreateDeployment" && call.Err.Kind == apierr.KindInvalid
}

// isRoutine reports whether successful deployments cause such errors too. Tools ask for resources to learn that they
// do not exist, and Terraform asks for every optional setting of a bucket.
func isRoutine(call awshttp.Call) bool {
	if isUnsupported(call) {
		return call.Service == "s3" && !createsOrChanges(call)
	}
	return !createsOrChanges(call) || call.Err.Kind == apierr.KindDryRun || call.Err.Cause == apierr.CauseNoUpdates
}

// subjectOf returns a call's name as in IAM. An error's code follows, so that another error is another subject.
func subjectOf(call awshttp.Call) string {
	subject := call.Service + ":" + cmp.Or(call.Operation, "unknown")
	if isUnsupported(call) {
		return subject
	}
	return subject + ":" + cmp.Or(call.Err.Code, call.Err.Kind.String())
}

// failedCalls returns the calls that may have left something undeployed.
func (d *Deployment) failedCalls(hasFailedStack bool) []awshttp.Call {
	d.Calls.mu.Lock()
	var calls []awshttp.Call
	for _, f := range d.Calls.failed {
		if !d.isToleratedByTerraform(f) && !d.isAbsorbed(f.Call) {
			calls = append(calls, f.Call)
		}
	}
	last := d.Calls.last
	d.Calls.mu.Unlock()
	switch {
	case len(d.FailedApplies) > 0:
		// Terraform fails if it cannot read a data source, or a resource that it has created.
		return calls
	case d.ExitCode == 0:
		return slices.DeleteFunc(calls, func(call awshttp.Call) bool { return !mattersAfterSuccess(call) })
	}
	calls = slices.DeleteFunc(calls, func(call awshttp.Call) bool { return !createsOrChanges(call) })
	// Even a read explains the failure of a script, if no call has followed it. After a stack has failed, however, CDK
	// asks further services for the cause.
	if last.Err != nil && !hasFailedStack && !d.isAbsorbed(last) {
		return appendNew(calls, last)
	}
	return calls
}

// isAbsorbed reports whether Terraform has continued with a stand-in after a failed call.
func (d *Deployment) isAbsorbed(call awshttp.Call) bool {
	quotesCall := func(absorbed string) bool { return strings.Contains(absorbed, call.Err.Message) }
	return call.Err.Message != "" && slices.ContainsFunc(d.StandIns.Errors, quotesCall)
}

// isToleratedByTerraform reports whether a call is unlikely to be the reason why terraform apply has failed. The provider
// retries calls until a role has its policies, and ignores the failure of some reads. It returns false unless a plan has
// named the missing resources, which are reported in any case.
func (d *Deployment) isToleratedByTerraform(f failedCall) bool {
	isUnexplained := func(a sandbox.FailedApply) bool { return len(a.Missing) == 0 }
	hasTainted := func(a sandbox.FailedApply) bool { return a.HasTainted }
	switch {
	case len(d.FailedApplies) == 0 || slices.ContainsFunc(d.FailedApplies, isUnexplained):
		return false
	case !isUnsupported(f.Call):
		return f.hasRecovered
	case len(d.StandIns.Resources) > 0 && !createsOrChanges(f.Call):
		// The provider's proxy plans without the calls that only validate or read.
		return true
	}
	// A read that matters would have failed the plan, or tainted its resource.
	return readOperation().MatchString(f.Operation) && f.MissingService == "" && !slices.ContainsFunc(d.FailedApplies, hasTainted)
}

// mattersAfterSuccess reports whether a command that has ignored the failure of a call has left something out. Other
// errors may be those of a script that tries to create a resource before it updates it.
func mattersAfterSuccess(call awshttp.Call) bool {
	if isUnsupported(call) {
		return createsOrChanges(call)
	}
	createsStack := call.Service == "cloudformation" && (call.Operation == "CreateStack" || call.Operation == "CreateChangeSet")
	return createsStack && call.Err.Kind != apierr.KindExists
}

func (d *Deployment) ofCalls(calls []awshttp.Call) (all []projectcheck.Omission) {
	// An emulator is of no use if the command would still fail at another call.
	emulatorHelps := !slices.ContainsFunc(calls, func(call awshttp.Call) bool {
		return isUnsupported(call) && !d.emulatorHelps(call.Service)
	})
	for _, call := range calls {
		o := projectcheck.Omission{Subject: subjectOf(call), Fix: acceptIfUnrelated}
		operation := cmp.Or(call.Operation, "A call")
		o.Cause = fmt.Sprintf("%s failed: %s.", operation, strings.TrimSuffix(call.Err.Message, "."))
		switch {
		case call.MissingService != "":
			o.Cause = fmt.Sprintf("%s failed, because Postern does not serve %s.", operation, call.MissingService)
			if emulatorHelps {
				o.Fix += useEmulator
			}
		case call.IsForwarded:
			o.Fix = "Check that the other emulator runs, and implements the operation. " + acceptIfUnrelated
		case len(d.FailedApplies) > 0 && isRefusedDeployment(call):
			o.Fix = "If Terraform has created the deployment too early, list the API's integrations and its policy in the " +
				"deployment's depends_on. Otherwise correct the API."
		case call.Service == "sts" && call.Operation == "AssumeRole" && call.Err.Kind == apierr.KindAccessDenied:
			o.Fix = "The role must exist, and must trust that account. If your real account has another ID, add " +
				"aws_account_id = ID to your AWS profile."
		case !isUnsupported(call):
			o.Fix = "Correct the call, unless the command expects this error."
		}
		// Terraform's list of missing resources is more exact than the service.
		if len(d.FailedApplies) == 0 && createsOrChanges(call) && resourcetype.IsPathService(call.Service) {
			o.Effect = projectcheck.Interrupts
			if isUnsupported(call) {
				o.Effect = projectcheck.MayMatter
			}
		}
		all = append(all, o)
	}
	return all
}
