package auth

import (
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ssmActions returns the IAM actions that a Systems Manager request needs, with the parameters or the path
// that it names as their resources.
func ssmActions(w lookup, name string, _ protoreflect.MethodDescriptor, req proto.Message) []action {
	m := req.ProtoReflect()
	named := []string{text(m, "name"), text(m, "path"), text(m, "resource_id")}
	if f := m.Descriptor().Fields().ByName("names"); f != nil {
		for i := range m.Get(f).List().Len() {
			named = append(named, m.Get(f).List().Get(i).String())
		}
	}
	prefix := partition.ARN("ssm", w.Region, w.Account, "parameter/")
	var all []string
	for _, one := range named {
		if one != "" {
			// Strip the version.
			bare, _, _ := strings.Cut(strings.TrimPrefix(one, prefix), ":")
			all = append(all, prefix+strings.TrimPrefix(bare, "/"))
		}
	}
	if len(all) == 0 {
		all = []string{"*"}
	}
	return []action{{name, all}}
}

// pathSynonyms returns the other spelling of a parameter path's ARN for GetParametersByPath: it removes the
// trailing slash if there is one, and adds it otherwise.
func pathSynonyms(action, arn string) []string {
	if action != "ssm:GetParametersByPath" {
		return nil
	}
	if bare, ok := strings.CutSuffix(arn, "/"); ok {
		return []string{bare}
	}
	return []string{arn + "/"}
}

// describeParameters sets the IAM condition keys for the tags of the request and of the parameter, and the
// keys ssm:Recursive and ssm:Overwrite.
func describeParameters(w lookup, r *policy.Request, req proto.Message) {
	tagged(parametersOf)(w, r, req)
	switch m := req.(type) {
	case *ssmv1.GetParametersByPathRequest:
		r.SetContext("ssm:Recursive", strconv.FormatBool(m.GetRecursive()))
	case *ssmv1.PutParameterRequest:
		r.SetContext("ssm:Overwrite", strconv.FormatBool(m.GetOverwrite()))
	}
}

// parametersOf returns the keys for the parameter's name with and without a leading slash, because the ARN
// is the same for both.
func parametersOf(w lookup, resource string) []state.Key {
	name := strings.TrimPrefix(resource, "parameter/")
	return []state.Key{w.key(statev1.Type_TYPE_PARAMETER, name), w.key(statev1.Type_TYPE_PARAMETER, "/"+name)}
}
