package cause

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These patterns recognize in a policy's text what the policy asks of a request.
var (
	usesSourceIP = pattern.Lazy(`(?i)"aws:SourceIp"\s*:`)
	usesVPCKeys  = pattern.Lazy(`(?i)"aws:(SourceVpce?|VpcSourceIp)"\s*:`)
	usesIdentity = pattern.Lazy(`(?i)"aws:(Principal\w+|userid|username)[^"]*"\s*:|"AWS"\s*:\s*\[?\s*"[^*]`)
	swappedIDs   = pattern.Lazy(`(?i)"aws:SourceVpc"\s*:\s*\[?\s*"vpce-|"aws:SourceVpce"\s*:\s*\[?\s*"vpc-`)
	vpcIDs       = pattern.Lazy(`"(vpc-[0-9a-f]+)"`)
)

// deciding returns the policy of a kind if it caused the refusal, or nil.
func deciding(d *edgev1.Decision, kind string) *edgev1.PolicyEvidence {
	for _, p := range d.GetPolicies() {
		if p.GetKind() == kind && p.GetDecided() && p.GetEffect() != "allow" {
			return p
		}
	}
	return nil
}

// policies finds the common errors in the policy that refused a request. method is nil if it is not known.
func (f Finder) policies(d *edgev1.Decision, method *apigatewayv1.Method) []string {
	var causes []string
	for _, kind := range []string{"resource", "endpoint", "identity"} {
		p := deciding(d, kind)
		if p == nil {
			continue
		}
		text := p.GetDocument()
		private := d.GetEndpoint() != ""
		if private && usesSourceIP().MatchString(text) && f.View.Settings().GetSourceIpOnPrivate() == "absent" {
			causes = append(causes, fmt.Sprintf("The %s policy tests aws:SourceIp, but a request through a VPC endpoint never has that key. "+
				"Test aws:VpcSourceIp, which is %s in this request.", kind, d.GetSource()))
		}
		if !private && usesVPCKeys().MatchString(text) {
			causes = append(causes, fmt.Sprintf("The %s policy tests the request's VPC, but only a request through a VPC endpoint "+
				"has such keys, and a public API never receives one.", kind))
		}
		if swappedIDs().MatchString(text) {
			causes = append(causes, fmt.Sprintf("The %s policy confuses two keys: aws:SourceVpc holds the id of a VPC (vpc-…), "+
				"and aws:SourceVpce the id of an endpoint (vpce-…).", kind))
		}
		if vpc := f.clientVPC(d, text); vpc != "" {
			causes = append(causes, fmt.Sprintf("The %s policy names the client's VPC, %s, but aws:SourceVpc is the VPC of the endpoint, %s.",
				kind, vpc, d.GetVpc()))
		}
		switch {
		case !usesIdentity().MatchString(text):
		case kind == "resource" && method != nil && method.GetAuthorizationType() != "AWS_IAM":
			causes = append(causes, "The resource policy names principals, but the method does not use AWS_IAM authorization, "+
				"so it ignores signatures and every caller is anonymous. Set the method's authorization to AWS_IAM, and deploy.")
		case kind == "endpoint" && d.GetPrincipal() == "":
			causes = append(causes, "The endpoint policy names principals, but the request is not signed, so its caller is anonymous. "+
				"Sign the request with Signature Version 4.")
		}
	}
	return causes
}

// clientVPC returns the VPC that a policy names, if the client is in that VPC and the endpoint is in another.
func (f Finder) clientVPC(d *edgev1.Decision, policy string) string {
	if d.GetVpc() == "" || strings.Contains(policy, d.GetVpc()) {
		return ""
	}
	for _, match := range vpcIDs().FindAllStringSubmatch(policy, -1) {
		for r := range f.View.FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", match[1]+"/") {
			if f.visible(r).GetNetworkInterface().GetPrivateIpAddress() == d.GetSource() {
				return match[1]
			}
		}
	}
	return ""
}
