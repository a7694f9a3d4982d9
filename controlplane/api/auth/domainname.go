package auth

import (
	"cmp"
	"net/url"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/aws/partition"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// domainActions returns the IAM actions that a request about custom domain names needs. verb and path are
// its HTTP method and path. The ARNs of private domain names, and of their access associations, contain the
// account ID. The ARNs of public domain names do not.
func (w lookup) domainActions(verb, path string, req proto.Message) []action {
	public, own := partition.ARN("apigateway", w.Region, "", ""), partition.ARN("apigateway", w.Region, w.Account, "")
	m := req.ProtoReflect()
	resource := public + path
	name, id := text(m, "domain_name"), text(m, "domain_name_id")
	if id != "" {
		resource = own + strings.Replace(path, "/domainnames/"+name, "/domainnames/"+name+"+"+id, 1)
	}
	policies := func(patches []*awsv1.PatchOperation) (all []action) {
		for _, p := range patches {
			switch p.GetPath() {
			case "/policy":
				all = append(all, action{"apigateway:UpdateDomainNamePolicy", []string{resource}})
			case "/managementPolicy":
				all = append(all, action{"apigateway:UpdateDomainNameManagementPolicy", []string{resource}})
			}
		}
		return all
	}
	switch r := req.(type) {
	case *apigatewayv1.CreateDomainNameRequest:
		if r.Policy != nil {
			return []action{{verb, []string{resource}}, {"apigateway:UpdateDomainNamePolicy", []string{public + "/domainnames/*"}}}
		}
	case *apigatewayv1.UpdateDomainNameRequest:
		return append([]action{{verb, []string{resource}}}, policies(r.GetPatchOperations())...)
	case *apigatewayv1.CreateDomainNameAccessAssociationRequest:
		return []action{{verb, []string{resource}}, {"apigateway:CreateAccessAssociation", []string{cmp.Or(r.GetDomainNameArn(), "*")}}}
	case *apigatewayv1.DeleteDomainNameAccessAssociationRequest:
		resource = own + pathOf(r.GetDomainNameAccessAssociationArn())
	}
	if tagged := text(m, "resource_arn"); tagged != "" && !strings.Contains(tagged, "::/") {
		resource = public + "/tags/" + url.QueryEscape(own+pathOf(tagged))
	}
	return []action{{verb, []string{resource}}}
}
