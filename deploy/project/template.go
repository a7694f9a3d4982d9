package project

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

// template is a CloudFormation or SAM file.
type template struct {
	file, stack, text string
	// parameters holds the values that --var gives to the template's parameters.
	parameters []*cloudformationv1.Parameter
}

// maxTemplateBytes is CloudFormation's limit for a template that is not in a bucket.
const maxTemplateBytes = 51200

// packagedProperties lists the properties whose local paths `aws cloudformation package` uploads, by the type of resource.
var packagedProperties = map[string]string{
	"AWS::ApiGateway::RestApi":      "BodyS3Location",
	"AWS::CloudFormation::Stack":    "TemplateURL",
	"AWS::Lambda::Function":         "Code",
	"AWS::Lambda::LayerVersion":     "Content",
	"AWS::Serverless::Api":          "DefinitionUri",
	"AWS::Serverless::Application":  "Location",
	"AWS::Serverless::Function":     "CodeUri",
	"AWS::Serverless::LayerVersion": "ContentUri",
	"AWS::Serverless::StateMachine": "DefinitionUri",
}

var notInStackName = pattern.Lazy(`^[^a-zA-Z]+|[^a-zA-Z0-9]+`)

func (r reader) addTemplate(name string, content []byte, root *document.Value) error {
	stem := strings.TrimSuffix(filepath.Base(name), filepath.Ext(name))
	stack := cmp.Or(strings.Trim(notInStackName().ReplaceAllString(stem, "-"), "-"), "stack")
	advice := fmt.Sprintf("deploy it from %s with the line `deploy: sam deploy -t %s --stack-name %s --resolve-s3 "+
		"--capabilities CAPABILITY_NAMED_IAM CAPABILITY_AUTO_EXPAND`", DefaultFile, wording.ShellWord(name), stack)
	if len(content) > maxTemplateBytes {
		return fmt.Errorf("a template with more than %d bytes must be uploaded; %s", maxTemplateBytes, advice)
	}
	if path := findLocalPath(root); path != nil {
		return path.Errorf("the local path %s must be uploaded; %s", path.Text, advice)
	}
	for _, other := range r.steps {
		if t, ok := other.(template); ok && t.stack == stack {
			return fmt.Errorf("%s also becomes the stack %s; rename one of the files", t.file, stack)
		}
	}
	parameters, err := r.parametersOf(root)
	r.steps = append(r.steps, template{file: name, stack: stack, text: string(content), parameters: parameters})
	return err
}

func (r reader) parametersOf(root *document.Value) (given []*cloudformationv1.Parameter, err error) {
	var missing, flags []string
	for _, declared := range cmp.Or(root.Get("Parameters"), &document.Value{}).Fields {
		if value, isGiven := r.values.LookUp(declared.Key); isGiven {
			given = append(given, &cloudformationv1.Parameter{ParameterKey: &declared.Key, ParameterValue: &value})
		} else if declared.Value.Get("Default") == nil {
			missing = append(missing, declared.Key)
			flags = append(flags, "--var "+declared.Key+"=VALUE")
		}
	}
	if len(missing) > 0 {
		return nil, root.Get("Parameters").Errorf("there is no default for %s; add %s", wording.List(missing), strings.Join(flags, " "))
	}
	return given, nil
}

// findLocalPath returns the first property that names a local file, or nil.
func findLocalPath(root *document.Value) *document.Value {
	candidates := []*document.Value{root.Get("Globals").Get("Function").Get("CodeUri")}
	if resources := root.Get("Resources"); resources != nil {
		for _, r := range resources.Fields {
			if kind := r.Value.Get("Type"); kind != nil {
				candidates = append(candidates, r.Value.Get("Properties").Get(packagedProperties[kind.Text]))
			}
		}
	}
	for _, v := range candidates {
		if v != nil && v.Kind == document.Text && v.Tag == "" && !strings.Contains(v.Text, "://") {
			return v
		}
	}
	return nil
}

// apply creates the stack, or updates it if the cluster has it from an earlier start.
func (t template) apply(ctx context.Context, s *start) error {
	if err := t.deploy(ctx, s, cloudformationv1.NewCloudFormationClient(s.Conn)); err != nil {
		return fmt.Errorf("%s: %s%s", t.file, status.Convert(err).Message(), t.adviceOnNetwork())
	}
	return nil
}

var networkID = pattern.Lazy(`^(vpc|vpce|subnet|sg)-[0-9a-f]+\b`)

// adviceOnNetwork returns a further line for an error if a parameter names a part of a network. It omits the value, which can be secret.
func (t template) adviceOnNetwork() string {
	for _, p := range t.parameters {
		if networkID().MatchString(p.GetParameterValue()) {
			return fmt.Sprintf("\nIf %s names a resource of your real account, load a copy of that network with --existing.",
				p.GetParameterKey())
		}
	}
	return ""
}

func (t template) deploy(ctx context.Context, s *start, stacks cloudformationv1.CloudFormationClient) error {
	capabilities := []string{"CAPABILITY_IAM", "CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"}
	_, err := stacks.CreateStack(ctx, &cloudformationv1.CreateStackRequest{
		StackName: &t.stack, TemplateBody: &t.text, Parameters: t.parameters, Capabilities: capabilities, OnFailure: new("DO_NOTHING"),
	})
	if status.Code(err) == codes.AlreadyExists {
		var isCurrent bool
		if isCurrent, err = t.isDeployed(ctx, stacks); err == nil && !isCurrent {
			_, err = stacks.UpdateStack(ctx, &cloudformationv1.UpdateStackRequest{
				StackName: &t.stack, TemplateBody: &t.text, Parameters: t.parameters, Capabilities: capabilities,
			})
		}
	}
	if err != nil {
		return err
	}
	var state string
	err = s.await(ctx, "the stack "+t.stack, func() (bool, error) {
		described, err := stacks.DescribeStacks(ctx, &cloudformationv1.DescribeStacksRequest{StackName: &t.stack})
		for _, stack := range described.GetStacks() {
			state = stack.GetStackStatus()
		}
		return !strings.HasSuffix(state, "_IN_PROGRESS"), err
	})
	if err != nil || state == "CREATE_COMPLETE" || state == "UPDATE_COMPLETE" {
		return err
	}
	return t.explainFailure(ctx, stacks, state)
}

// isDeployed reports whether the stack has the template and the given parameters already. It cannot compare a secret parameter.
func (t template) isDeployed(ctx context.Context, stacks cloudformationv1.CloudFormationClient) (bool, error) {
	const hidden = "****"
	current, err := stacks.GetTemplate(ctx, &cloudformationv1.GetTemplateRequest{StackName: &t.stack, TemplateStage: new("Original")})
	if err != nil || current.GetTemplateBody() != t.text {
		return false, err
	}
	described, err := stacks.DescribeStacks(ctx, &cloudformationv1.DescribeStacksRequest{StackName: &t.stack})
	deployed := map[string]string{}
	for _, stack := range described.GetStacks() {
		for _, p := range stack.GetParameters() {
			deployed[p.GetParameterKey()] = p.GetParameterValue()
		}
	}
	return !slices.ContainsFunc(t.parameters, func(p *cloudformationv1.Parameter) bool {
		return deployed[p.GetParameterKey()] != p.GetParameterValue() && deployed[p.GetParameterKey()] != hidden
	}), err
}

// explainFailure names the resource that has failed first in the stack's latest operation.
func (t template) explainFailure(ctx context.Context, stacks cloudformationv1.CloudFormationClient, state string) error {
	described, err := stacks.DescribeStackEvents(ctx, &cloudformationv1.DescribeStackEventsRequest{StackName: &t.stack})
	if err != nil {
		return err
	}
	cause := ""
	// The newest event comes first, and the stack's own event begins an update.
	for _, e := range described.GetStackEvents() {
		if e.GetPhysicalResourceId() == e.GetStackId() && e.GetResourceStatus() == "UPDATE_IN_PROGRESS" {
			break
		}
		if strings.HasSuffix(e.GetResourceStatus(), "_FAILED") {
			cause = fmt.Sprintf(": %s: %s", e.GetLogicalResourceId(), e.GetResourceStatusReason())
		}
	}
	return fmt.Errorf("the stack %s is %s%s", t.stack, state, cause)
}
