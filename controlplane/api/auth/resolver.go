package auth

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	route53resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// resolverActions returns the IAM actions that a Route 53 Resolver request needs, with the endpoint and
// rule that it names or creates as their resources. Lists and associations have no resources.
func resolverActions(w lookup, name string, _ protoreflect.MethodDescriptor, req proto.Message) []action {
	m := req.ProtoReflect()
	arn := func(kind, id string) string {
		return partition.ARN("route53resolver", w.Region, w.Account, kind+"/"+id)
	}
	var all []string
	switch req.(type) {
	case *route53resolverv1.CreateResolverEndpointRequest:
		all = append(all, arn("resolver-endpoint", "*"))
	case *route53resolverv1.CreateResolverRuleRequest:
		all = append(all, arn("resolver-rule", "*"))
	}
	if id := text(m, "resolver_endpoint_id"); id != "" {
		all = append(all, arn("resolver-endpoint", id))
	}
	if id := text(m, "resolver_rule_id"); id != "" {
		all = append(all, arn("resolver-rule", id))
	}
	if id := text(m, "resolver_query_log_config_id"); id != "" {
		all = append(all, arn("resolver-query-log-config", id))
	}
	if tagged := text(m, "resource_arn"); tagged != "" {
		kind, id, _ := strings.Cut(pathOf(tagged), "/")
		all = append(all, arn(kind, id))
	}
	if len(all) == 0 {
		all = []string{"*"}
	}
	return []action{{name, all}}
}

func resolverKeys(w lookup, resource string) []state.Key {
	switch kind, id, _ := strings.Cut(resource, "/"); kind {
	case "resolver-rule":
		return []state.Key{w.key(statev1.Type_TYPE_RESOLVER_RULE, id)}
	case "resolver-endpoint":
		return []state.Key{w.key(statev1.Type_TYPE_RESOLVER_ENDPOINT, id)}
	}
	return nil
}
