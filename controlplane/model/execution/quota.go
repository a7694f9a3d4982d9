package execution

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the default quotas of Lambda (AWS Lambda Developer Guide, "Lambda quotas").
const (
	// MaxUnzipped limits the unzipped size of a function together with its layers.
	MaxUnzipped = 250 << 20

	maxUpload      = 50 << 20
	maxAsyncEvent  = 1 << 20
	maxEnvironment = 4 << 10
	maxPolicy      = 20 << 10
	maxLayers      = 5
	maxMemory      = 10240
	minStorage     = 512
	maxStorage     = 10240
	maxSubnets     = 16
	maxGroups      = 5
	maxTags        = 50
	// accountConcurrency is the number of concurrent calls of an account in one region. At least
	// minUnreserved of them must not be reserved.
	accountConcurrency = 1000
	minUnreserved      = 100
)

// problems collects the quotas that a function exceeds.
type problems []Problem

func (all *problems) add(code, message, cause, fix string) {
	*all = append(*all, Problem{Rule: RuleQuota, Code: code, Message: message, Cause: cause, Fix: fix})
}

// addConstraint adds the violation of a constraint in Lambda's API model.
func (all *problems) addConstraint(value any, member, constraint, cause, fix string) {
	const format = "1 validation error detected: Value '%v' at '%s' failed to satisfy constraint: Member must have %s"
	all.add(CodeValidation, fmt.Sprintf(format, value, member, constraint), cause, fix)
}

// ConfigurationProblems returns the limits that a function's configuration exceeds.
func ConfigurationProblems(f *statev1.Function) []Problem {
	var all problems
	cfg := f.GetConfiguration()
	if size := cfg.GetMemorySize(); size > maxMemory {
		all.add(CodeValidation,
			fmt.Sprintf("'MemorySize' value failed to satisfy constraint: Member must have value less than or equal to %d", maxMemory),
			fmt.Sprintf("MemorySize is %d MB", size),
			fmt.Sprintf("Use at most %d MB.", maxMemory))
	}
	if size := cfg.GetEphemeralStorage().GetSize(); cfg.GetEphemeralStorage() != nil && (size < minStorage || size > maxStorage) {
		constraint := fmt.Sprint("value less than or equal to ", maxStorage)
		if size < minStorage {
			constraint = fmt.Sprint("value greater than or equal to ", minStorage)
		}
		all.addConstraint(size, "ephemeralStorage.size", constraint,
			fmt.Sprintf("EphemeralStorage is %d MB", size),
			fmt.Sprintf("Use %d to %d MB.", minStorage, maxStorage))
	}
	if size := f.GetEnvironmentSize(); size > maxEnvironment {
		all.add(codeInvalid,
			fmt.Sprintf("Lambda was unable to configure your environment variables because the environment variables "+
				"you have provided exceeded the 4KB limit. Measured size: %d bytes", size),
			fmt.Sprintf("the environment variables take %d bytes, and the limit is %d", size, maxEnvironment),
			"Move large values to Parameter Store or into the code.")
	}
	all.checkVPC(cfg.GetVpcConfig().GetSubnetIds(), cfg.GetVpcConfig().GetSecurityGroupIds())
	all.checkLayers(f)
	return all
}

func (all *problems) checkVPC(subnets, groups []string) {
	for _, list := range []struct {
		ids          []string
		most         int
		member, noun string
	}{
		{subnets, maxSubnets, "vpcConfig.subnetIds", "subnets"},
		{groups, maxGroups, "vpcConfig.securityGroupIds", "security groups"},
	} {
		if len(list.ids) > list.most {
			all.addConstraint("["+strings.Join(list.ids, ", ")+"]", list.member, fmt.Sprint("length less than or equal to ", list.most),
				fmt.Sprintf("VpcConfig has %d %s", len(list.ids), list.noun),
				fmt.Sprintf("Use at most %d.", list.most))
		}
	}
	if len(subnets) > 0 && len(groups) == 0 {
		all.add(codeInvalid, "SubnetIds and SecurityIds must coexist or be both empty list.",
			"VpcConfig has subnets but no security group",
			"Add a security group to VpcConfig.")
	}
}

func (all *problems) checkLayers(f *statev1.Function) {
	layers := f.GetConfiguration().GetLayers()
	if len(layers) > maxLayers {
		all.add(codeInvalid, fmt.Sprintf("Cannot reference more than %d layers.", maxLayers),
			fmt.Sprintf("the function has %d layers", len(layers)),
			fmt.Sprintf("Use at most %d.", maxLayers))
	}
	versions := map[string]string{}
	for _, layer := range layers {
		arn := layer.GetArn()
		unversioned := arn[:max(0, strings.LastIndexByte(arn, ':'))]
		if other, found := versions[unversioned]; found {
			all.add(codeInvalid,
				fmt.Sprintf("Two different versions of the same layer are not allowed to be referenced in the same function. "+
					"%s and %s are versions of the same layer.", other, arn),
				"the function has the layer "+unversioned+" twice",
				"Keep one version of the layer.")
			return
		}
		versions[unversioned] = arn
	}
}

// CodeProblems returns a problem if a function's code and layers are too large together.
func CodeProblems(f *statev1.Function) []Problem {
	var all problems
	if size := f.GetUnzippedCodeSize() + f.GetUnzippedLayersSize(); size > MaxUnzipped {
		all.add(codeInvalid,
			fmt.Sprintf("Function code combined with layers exceeds the maximum allowed size of %d bytes. "+
				"The actual size is %d bytes.", MaxUnzipped, size),
			fmt.Sprintf("the code and the layers take %d bytes unzipped, and the limit is %d", size, MaxUnzipped),
			"Remove files, or deploy a container image.")
	}
	return all
}

// UploadProblems returns a problem if an archive is too large to be sent in a request.
func UploadProblems(archive []byte) []Problem {
	var all problems
	if len(archive) > maxUpload {
		all.add(CodeTooLarge, fmt.Sprintf("Zipped size must be smaller than %d bytes", maxUpload),
			fmt.Sprintf("the archive takes %d bytes, and the limit for a request is %d", len(archive), maxUpload),
			"Upload the archive to S3.")
	}
	return all
}

// AsyncEventProblems returns a problem if an event is too large for an asynchronous call.
func AsyncEventProblems(event []byte) []Problem {
	var all problems
	if len(event) > maxAsyncEvent {
		all.add(CodeTooLarge,
			fmt.Sprintf("%d byte payload is too large for the Event invocation type (limit %d bytes)", len(event), maxAsyncEvent),
			fmt.Sprintf("the event takes %d bytes, and the limit for an asynchronous call is %d", len(event), maxAsyncEvent),
			"Send a smaller event, or wait for the response.")
	}
	return all
}

// reservedVariables lists the environment variables that Lambda sets and that a function's configuration
// must not set (AWS Lambda Developer Guide, "Defined runtime environment variables").
var reservedVariables = []string{
	"_HANDLER", "_X_AMZN_TRACE_ID", "AWS_ACCESS_KEY", "AWS_ACCESS_KEY_ID", "AWS_DEFAULT_REGION", "AWS_EXECUTION_ENV",
	"AWS_LAMBDA_FUNCTION_MEMORY_SIZE", "AWS_LAMBDA_FUNCTION_NAME", "AWS_LAMBDA_FUNCTION_VERSION",
	"AWS_LAMBDA_INITIALIZATION_TYPE", "AWS_LAMBDA_LOG_GROUP_NAME", "AWS_LAMBDA_LOG_STREAM_NAME", "AWS_LAMBDA_RUNTIME_API",
	"AWS_REGION", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "LAMBDA_RUNTIME_DIR", "LAMBDA_TASK_ROOT",
}

// VariableProblems returns a problem if a function's environment sets a variable that Lambda reserves.
// Problems does not include it, because a stored function's variables are encrypted.
func VariableProblems(variables map[string]string) []Problem {
	var used []string
	for _, name := range reservedVariables {
		if _, found := variables[name]; found {
			used = append(used, name)
		}
	}
	var all problems
	if len(used) > 0 {
		names := strings.Join(used, ", ")
		all.add(codeInvalid,
			"Lambda was unable to configure your environment variables because the environment variables you have provided "+
				"contains reserved keys that are currently not supported for modification. Reserved keys used in this request: "+names,
			"the environment sets "+names+", which Lambda reserves",
			"Leave these variables to Lambda.")
	}
	return all
}

// PolicyProblems returns a problem if the policy of a function, or of one of its versions or aliases, is
// too large.
func PolicyProblems(f *statev1.Function) []Problem {
	const envelope = len(`{"Version":"2012-10-17","Id":"default","Statement":[]}`)
	sizes := map[string]int{}
	largest := 0
	for _, p := range f.GetPermissions() {
		sizes[p.GetQualifier()] += len(p.GetStatement()) + len(",")
		largest = max(largest, envelope+sizes[p.GetQualifier()]-len(","))
	}
	var all problems
	if largest > maxPolicy {
		all.add("PolicyLengthExceededException",
			fmt.Sprintf("The final policy size (%d) is bigger than the limit (%d).", largest, maxPolicy),
			fmt.Sprintf("the function's policy takes %d bytes, and the limit is %d", largest, maxPolicy),
			"Replace the permissions for single methods by one with a wildcard in its SourceArn.")
	}
	return all
}

// TagProblems returns a problem if a function has too many tags. Tags that AWS adds do not count.
func TagProblems(f *statev1.Function) []Problem {
	count := 0
	for key := range f.GetTags() {
		if !strings.HasPrefix(key, "aws:") {
			count++
		}
	}
	var all problems
	if count > maxTags {
		all.add(codeInvalid, "Number of tags exceeds resource tag limit.",
			fmt.Sprintf("the function has %d tags", count),
			fmt.Sprintf("Use at most %d.", maxTags))
	}
	return all
}

// ConcurrencyProblems returns a problem if a function's reserved or provisioned concurrency is too high. f
// stands in for the stored function with the given key.
func ConcurrencyProblems(v *state.View, key state.Key, f *statev1.Function) []Problem {
	var all problems
	if f.ReservedConcurrency != nil && provisioned(f) > claimed(f) {
		all.add(codeInvalid,
			"Requested Provisioned Concurrency should not be greater than the reservedConcurrentExecution for function",
			fmt.Sprintf("the provisioned concurrency of %d exceeds the reserved concurrency of %d", provisioned(f), claimed(f)),
			"Raise the reserved concurrency.")
	}
	total := claimed(f)
	if total == 0 {
		return all
	}
	for other := range v.List(statev1.Type_TYPE_FUNCTION, key.Account, key.Region, "") {
		if other.GetKey().GetId() != key.ID {
			total += claimed(other.GetFunction())
		}
	}
	if most := int64(accountConcurrency - minUnreserved); total > most {
		member := "ConcurrentExecutions"
		if f.ReservedConcurrency != nil {
			member = "ReservedConcurrentExecutions"
		}
		all.add(codeInvalid,
			fmt.Sprintf("Specified %s for function decreases account's UnreservedConcurrentExecution below its minimum value of [%d].",
				member, minUnreserved),
			fmt.Sprintf("the account's functions reserve %d concurrent calls in this region, and the default quota allows %d", total, most),
			"Reserve fewer calls.")
	}
	return all
}

// claimed returns the part of the account's concurrency that only this function can use.
func claimed(f *statev1.Function) int64 {
	if f.ReservedConcurrency != nil {
		return int64(f.GetReservedConcurrency())
	}
	return provisioned(f)
}

// provisioned returns the provisioned concurrency of all versions and aliases of a function.
func provisioned(f *statev1.Function) int64 {
	var total int64
	for _, settings := range f.GetSettings() {
		total += int64(settings.GetProvisioned().GetRequestedProvisionedConcurrentExecutions())
	}
	return total
}
