package auth

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/partition"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const invokeFunction = "lambda:InvokeFunction"

// lambdaActions returns the IAM actions that a Lambda request needs, with the function or layer that it
// names as their resource. If the operation takes a qualifier, the resource is the version or alias,
// regardless of which request field names it.
func lambdaActions(w lookup, name string, _ protoreflect.MethodDescriptor, req proto.Message) []action {
	m := req.ProtoReflect()
	resource := "*"
	if layer := text(m, "layer_name"); layer != "" {
		resource = w.lambdaARN("layer", layer[strings.LastIndexByte(layer, ':')+1:], text(m, "version_number"))
	} else if function := cmp.Or(text(m, "function_name"), text(m, "resource")); function != "" {
		function, qualifier := lambda.Split(function)
		if m.Descriptor().Fields().ByName("qualifier") == nil {
			qualifier = ""
		}
		resource = w.lambdaARN("function", function, cmp.Or(qualifier, text(m, "qualifier")))
	}
	if name == "lambda:Invoke" {
		name = invokeFunction
	}
	all := []action{{name, []string{resource}}}
	if w.functionURL {
		all = append(all, action{"lambda:InvokeFunctionUrl", []string{resource}})
	}
	if layers := w.layersOf(req); len(layers) > 0 {
		all = append(all, action{"lambda:GetLayerVersion", layers})
	}
	return all
}

// lambdaARN returns the ARN of a function or a layer. It normalizes version numbers such as 01 and +1 to 1,
// as the Lambda service does.
func (w lookup) lambdaARN(kind, name, qualifier string) string {
	if n, err := strconv.ParseInt(qualifier, 10, 64); err == nil {
		qualifier = strconv.FormatInt(n, 10)
	}
	if qualifier != "" {
		name += ":" + qualifier
	}
	return partition.ARN("lambda", w.Region, w.Account, kind+":"+name)
}

// layersOf returns the ARNs of the layer versions that a request attaches to a function or downloads.
func (w lookup) layersOf(req proto.Message) []string {
	var given []string
	switch r := req.(type) {
	case *lambdav1.CreateFunctionRequest:
		given = r.GetLayers()
	case *lambdav1.UpdateFunctionConfigurationRequest:
		given = r.GetLayers().GetValues()
	case *lambdav1.GetFunctionRequest:
		if r.GetWithCode() {
			name, _ := lambda.Split(r.GetFunctionName())
			given = w.storedLayers(name)
		}
	}
	own := w.lambdaARN("layer", "", "")
	var arns []string
	for _, layer := range given {
		if layer = strings.TrimPrefix(layer, own); !strings.HasPrefix(layer, "arn:") {
			name, version, _ := strings.Cut(layer, ":")
			layer = w.lambdaARN("layer", name, version)
		}
		arns = append(arns, layer)
	}
	slices.Sort(arns)
	return slices.Compact(arns)
}

// storedLayers returns the account's layers that any version of a function uses.
func (w lookup) storedLayers(function string) []string {
	versions := slices.Collect(w.View.List(statev1.Type_TYPE_FUNCTION_VERSION, w.Account, w.Region, function+":"))
	var arns []string
	for _, r := range append(versions, w.View.Get(w.key(statev1.Type_TYPE_FUNCTION, function))) {
		for _, layer := range r.GetFunction().GetConfiguration().GetLayers() {
			if accountIn(layer.GetArn()) == w.Account {
				arns = append(arns, layer.GetArn())
			}
		}
	}
	return arns
}

// functionSynonyms returns the unqualified function ARN for the ARN of a version or alias, so that a Deny
// on the function also covers them. For invocations, this applies only to $LATEST. As on AWS, a policy can
// thus deny invoking the function itself and still allow invoking an alias.
func functionSynonyms(action, arn string) []string {
	_, qualifier := lambda.Split(arn)
	invokes := strings.HasPrefix(action, invokeFunction)
	if !strings.Contains(arn, ":function:") || qualifier == "" || invokes && qualifier != "$LATEST" {
		return nil
	}
	return []string{strings.TrimSuffix(arn, ":"+qualifier)}
}

// describeFunction sets the IAM condition keys for the tags of the request and of the function, and those
// for function URLs.
func describeFunction(w lookup, r *policy.Request, req proto.Message) {
	tagged(functionOf)(w, r, req)
	if w.functionURL {
		r.SetContext("lambda:FunctionUrlAuthType", "AWS_IAM")
		r.SetContext("lambda:InvokedViaFunctionUrl", "true")
	} else if auth := text(req.ProtoReflect(), "auth_type"); auth != "" {
		r.SetContext("lambda:FunctionUrlAuthType", auth)
	}
}

func functionOf(w lookup, resource string) []state.Key {
	name, _ := lambda.Split(strings.TrimPrefix(resource, "function:"))
	return []state.Key{w.key(statev1.Type_TYPE_FUNCTION, name)}
}
