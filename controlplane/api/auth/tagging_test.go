package auth

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/posternhq/postern/controlplane/state"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	logsv1 "github.com/posternhq/postern/proto/postern/logs/v1"
)

// addTag adds a tag to the field of a request that holds its tags.
func addTag(m protoreflect.Message, f protoreflect.FieldDescriptor) {
	value := protoreflect.ValueOfString("a")
	switch {
	case f.IsMap():
		m.Mutable(f).Map().Set(value.MapKey(), value)
	case f.IsList():
		tag := m.Mutable(f).List().AppendMutable().Message()
		tag.Set(tag.Descriptor().Fields().ByName("key"), value)
	default:
		addTag(m.Mutable(f).Message(), f.Message().Fields().Get(0))
	}
}

func TestCreatingWithTagsNeedsAnotherAction(t *testing.T) {
	creates := regexp.MustCompile(`^(Create|Generate|Import|Put|Request)`)
	// CloudFormation passes the tags of a stack on to its resources, and S3 has its own rules.
	exempt := []string{"cloudformation", "s3"}
	w := lookup{Account: "111122223333", Region: "eu-west-1", View: state.New().View()}
	check := func(method protoreflect.MethodDescriptor) {
		tags := method.Input().Fields().ByName("tags")
		if tags == nil || tags.Message() == nil || !creates.MatchString(string(method.Name())) {
			return
		}
		// CreateTags is itself the tagging action. No tagging action is known for the sources of health checks.
		if method.Name() == "CreateTags" || method.Name() == "CreateHealthCheckSource" {
			return
		}
		kind, err := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
		if err != nil {
			t.Fatal(err)
		}
		req := kind.New()
		plain := actionsOf(method, req.Interface(), w)
		addTag(req, tags)
		if tagged := actionsOf(method, req.Interface(), w); len(tagged) != len(plain)+1 {
			t.Errorf("%s with tags needs only %v", method.FullName(), tagged)
		}
	}
	for file := range protoregistry.GlobalFiles.RangeFiles {
		name, _, _ := strings.Cut(strings.TrimPrefix(string(file.Package()), "postern."), ".")
		if slices.Contains(exempt, name) {
			continue
		}
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				check(methods.Get(j))
			}
		}
	}
}

func TestTaggingPolicies(t *testing.T) {
	allow := func(action string) string { return statement("Allow", action, "*", "") }
	group := &logsv1.CreateLogGroupRequest{LogGroupName: new("g")}
	addTag(group.ProtoReflect(), group.ProtoReflect().Descriptor().Fields().ByName("tags"))
	for action, allowed := range map[string]bool{"logs:TagResource": true, "logs:TagLogGroup": true, "logs:UntagResource": false} {
		if refusal := newWorld(t).refusal(group, allow("logs:CreateLogGroup"), allow(action)); (refusal == "") != allowed {
			t.Errorf("with %s, the refusal is %q", action, refusal)
		}
	}
	targets := &elbv2v1.CreateTargetGroupRequest{Name: new("g"), Tags: []*elbv2v1.Tag{{Key: new("a")}}}
	onCreation := statement("Allow", "elasticloadbalancing:AddTags", "*",
		`{"StringEquals":{"elasticloadbalancing:CreateAction":"CreateTargetGroup"}}`)
	if refusal := newWorld(t).refusal(targets, allow("elasticloadbalancing:Create*"), onCreation); refusal != "" {
		t.Errorf("tags that may be set on creation: %s", refusal)
	}
}

func TestOlderActionDoesNotOverrideADeny(t *testing.T) {
	req, err := parseRequest(`logs.CreateLogGroup log_group_name:"g" tags{entries{key:"a"}}`)
	if err != nil {
		t.Fatal(err)
	}
	if newWorld(t).refusal(req, statement("Allow", "logs:*", "*", ""), statement("Deny", "logs:TagResource", "*", "")) == "" {
		t.Error("logs:TagLogGroup has replaced a denied logs:TagResource")
	}
}
