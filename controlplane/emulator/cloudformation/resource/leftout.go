package resource

import (
	"strings"

	"github.com/google/uuid"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	"github.com/posternhq/postern/controlplane/service"
)

// references maps an unsupported resource type to the format of a made-up ARN. Ref returns that ARN if the
// stack skips such a resource. A type is listed only if other resources validate its ARN. "@" stands for
// the region and the account.
var references = map[string]string{
	"AWS::CertificateManager::Certificate":      "acm:@:certificate/{uuid}",
	"AWS::ElasticLoadBalancingV2::Listener":     "elasticloadbalancing:@:listener/net/{word}/{word}/{word}",
	"AWS::ElasticLoadBalancingV2::LoadBalancer": "elasticloadbalancing:@:loadbalancer/net/{word}/{word}",
	"AWS::SNS::Topic":                           "sns:@:{name}",
	"AWS::SecretsManager::Secret":               "secretsmanager:@:secret:{name}",
	"AWS::Serverless::StateMachine":             "states:@:stateMachine:{name}",
	"AWS::StepFunctions::StateMachine":          "states:@:stateMachine:{name}",
}

var leftOutRow = row{create: leftOut, update: nothing, remove: nothing}

// leftOutMark is the attribute that marks a resource which the stack skipped because its type is
// unsupported. The resource stays skipped even if a later version of Postern supports the type.
const leftOutMark = "LeftOut"

// leftOut invents an ID and an ARN for a skipped resource of an unsupported type.
func leftOut(s *Step) {
	s.learn(nil)
	s.tell("Left out: Postern has no " + s.kind)
	id := uuid.NewSHA1(uuid.Nil, []byte(s.random())).String()
	word := strings.ReplaceAll(id, "-", "")[:16]
	arn := s.arn(s.service(), s.physical)
	if of, form, ok := strings.Cut(references[s.kind], ":@:"); ok {
		arn = s.arn(of, strings.NewReplacer("{uuid}", id, "{word}", word, "{name}", s.physical).Replace(form))
		s.physical = arn
	} else if s.kind == "AWS::Cognito::UserPool" {
		s.physical = service.CallerOf(s.ctx).Region + "_" + word[:9]
		arn = s.arn("cognito-idp", "userpool/"+s.physical)
	}
	s.attributes["Arn"], s.attributes[leftOutMark] = arn, true
}

// invented returns a made-up Fn::GetAtt value for a resource that the stack skipped because its type is
// unsupported. The value is either an ARN or a valid host name.
func invented(id string, state *State, attribute string) any {
	host := strings.ToLower(attribute+"."+id) + ".invalid"
	switch lower := strings.ToLower(attribute); {
	case strings.HasSuffix(lower, "arn"):
		return tree.Or(tree.Decode(state.GetAttributes())["Arn"], "arn:aws:postern:::"+state.GetPhysicalId()+"/"+attribute)
	case strings.HasSuffix(lower, "url"):
		return "https://" + host
	}
	return host
}
