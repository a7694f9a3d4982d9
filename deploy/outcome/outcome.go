// Package outcome finds out what a deployment command has not deployed to the temporary cluster of `postern check`.
//
// It has four sources: the calls that the cluster has refused, the events of stacks, Terraform's stand-ins, and the
// resources that Terraform still plans to create. Each omission has a subject that is the same in every run, so that
// accepting one failure does not hide another.
package outcome

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/api/awshttp"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/resourcetype"
	"github.com/posternhq/postern/internal/projectcheck"
	"github.com/posternhq/postern/internal/sandbox"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Deployment holds the evidence about a command that has exited.
type Deployment struct {
	Command  []string
	ExitCode int
	// FailedApplies lists the calls of terraform apply that have failed, even if a script has ignored that.
	FailedApplies []sandbox.FailedApply
	StandIns      sandbox.StandIns
	Calls         *Calls
	View          *state.View
	// AllowsSkipping is true if the user has asked stacks to skip what Postern lacks.
	AllowsSkipping bool
	// HasOtherServices is true if the cluster forwards calls to another emulator.
	HasOtherServices bool
}

// Omissions returns what was not deployed.
func (d *Deployment) Omissions() []projectcheck.Omission {
	all := readStacks(d.View)
	ofStacks := all.ofFailures()
	calls := d.failedCalls(len(ofStacks) > 0)
	return slices.Concat(d.ofCalls(calls), ofStacks, all.ofAbandoning(), d.ofSkipping(all),
		d.ofStandIns(), d.ofLoggingRole(), d.ofTerraform(calls), d.ofCommand())
}

const (
	acceptIfUnrelated = "If no request to your APIs depends on this, accept this doubt."
	useEmulator       = " To deploy it too, run an emulator such as moto, and add --other-services missing=URL."
)

// selfContained lists the missing services that work on another emulator, by their signing names and by their names in
// resource types. Services such as RDS and ECS do not, because that emulator does not know Postern's subnets.
var selfContained = strings.Fields(`
	cognito cognito-idp dynamodb events firehose kinesis kinesisfirehose kms scheduler secretsmanager sns sqs states stepfunctions`)

func (d *Deployment) emulatorHelps(service string) bool {
	return !d.HasOtherServices && slices.Contains(selfContained, service)
}

// IsUnfinished reports whether the command, one of its calls of terraform apply or one of its stacks has failed.
func (d *Deployment) IsUnfinished() bool {
	hasFailures := func(s *stack) bool { return len(s.failures()) > 0 }
	return d.ExitCode != 0 || len(d.FailedApplies) > 0 || slices.ContainsFunc(readStacks(d.View).roots(), hasFailures)
}

// ofCommand reports the exit code, because nobody knows which steps a script has left out.
func (d *Deployment) ofCommand() []projectcheck.Omission {
	if d.ExitCode == 0 || sandbox.IsTerraform(d.Command[0]) && len(d.FailedApplies) > 0 {
		return nil
	}
	return []projectcheck.Omission{{
		Subject: fmt.Sprintf("exit-%d", d.ExitCode),
		Cause: fmt.Sprintf("`%s` failed with exit code %d, so its later steps may not have run.",
			strings.Join(d.Command, " "), d.ExitCode),
		Fix:    "Correct the error in the command's output. Accept this doubt only if everything that your APIs need was deployed.",
		Effect: projectcheck.MayMatter,
	}}
}

// ofLoggingRole reports that a stage relies on a setting which most accounts get once, outside of any project.
func (d *Deployment) ofLoggingRole() []projectcheck.Omission {
	for stage := range d.View.All(statev1.Type_TYPE_STAGE) {
		if apigateway.LacksLoggingRole(d.View, stage) {
			return []projectcheck.Omission{{
				Subject:     "the account's CloudWatch Logs role",
				Cause:       "A stage writes logs, so AWS deploys it only if the account already has a CloudWatch Logs role.",
				IsBystander: true,
			}}
		}
	}
	return nil
}

func (d *Deployment) ofTerraform(calls []awshttp.Call) (all []projectcheck.Omission) {
	for _, apply := range d.FailedApplies {
		if len(apply.Missing) == 0 {
			all = append(all, projectcheck.Omission{
				Subject: "apply:" + apply.Dir,
				Cause: fmt.Sprintf("%s apply failed in the directory %q, and a plan does not show what is missing.",
					apply.Tool, apply.Dir),
				Fix:    "Correct the errors in its output. A data source that fails keeps it from creating anything.",
				Effect: projectcheck.Interrupts,
			})
		}
		effects := make([]projectcheck.Effect, len(apply.Missing))
		for i, r := range apply.Missing {
			effects[i] = effectOfTerraformType(r.Type)
		}
		fix := acceptIfUnrelated
		if slices.Contains(effects, projectcheck.Interrupts) {
			fix = adviceOnDependencies(calls)
		}
		for i, r := range apply.Missing {
			all = append(all, projectcheck.Omission{
				Subject: r.Address,
				Cause: fmt.Sprintf("%s apply failed in the directory %q. It has created neither the resources with errors, "+
					"nor those that depend on them.", apply.Tool, apply.Dir),
				Fix:    fix,
				Effect: effects[i],
			})
		}
	}
	return all
}

func effectOfTerraformType(kind string) projectcheck.Effect {
	switch traits := resourcetype.Of(kind); {
	case traits.Has(resourcetype.OnPath):
		return projectcheck.Interrupts
	case traits.Has(resourcetype.Party | resourcetype.Filters):
		return projectcheck.MayMatter
	}
	return projectcheck.Unrelated
}

func adviceOnDependencies(calls []awshttp.Call) string {
	const problem = "Parts of an API or its network are among them. "
	if !slices.ContainsFunc(calls, isUnsupported) {
		return problem + "Correct the errors in the command's output."
	}
	return problem + "A reference to an unsupported resource, such as a table's name in a function's environment, " +
		"blocks the function and then its API. Put the name or the ARN into a local value, and use that in place of the reference."
}
