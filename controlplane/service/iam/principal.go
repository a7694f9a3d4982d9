package iam

import (
	"cmp"
	"encoding/json/jsontext"
	"path"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// IAM stores the principals of a policy by their unique IDs. A successor with the name of a deleted user or role is therefore
// a stranger, until the policy is saved again. Postern stores ARNs, and rewrites an ARN when its owner is deleted or renamed.

// policyHolders lists the types of records that contain resource-based policies.
var policyHolders = []statev1.Type{
	statev1.Type_TYPE_ROLE, statev1.Type_TYPE_REST_API, statev1.Type_TYPE_DEPLOYMENT, statev1.Type_TYPE_DOMAIN_NAME,
	statev1.Type_TYPE_VPC_ENDPOINT, statev1.Type_TYPE_BUCKET, statev1.Type_TYPE_FUNCTION,
}

// visitPolicies calls visit for each resource-based policy in a record, with a function that replaces the policy.
func visitPolicies(r *statev1.Record, visit func(text string, replace func(string))) {
	if role := r.GetRole(); role != nil {
		visit(role.GetTrustPolicy(), func(text string) { role.TrustPolicy = text })
	}
	if api := cmp.Or(r.GetRestApi(), r.GetDeployment().GetRestApi()); api != nil {
		visit(api.GetPolicy(), func(text string) { api.Policy = &text })
	}
	if domain := r.GetDomainName().GetDomain(); domain != nil {
		visit(domain.GetPolicy(), func(text string) { domain.Policy = &text })
	}
	if endpoint := r.GetVpcEndpoint(); endpoint != nil {
		visit(endpoint.GetPolicy(), func(text string) { endpoint.Policy = text })
	}
	if bucket := r.GetBucket(); bucket != nil {
		visit(bucket.GetSettings()["BucketPolicy"], func(text string) { bucket.Settings["BucketPolicy"] = text })
	}
	for _, permission := range r.GetFunction().GetPermissions() {
		visit(permission.GetStatement(), func(text string) { permission.Statement = text })
	}
}

// principalARN returns the ARN by which policies name a user or role. It returns "" for a group, which cannot be a principal.
func (e *entity) principalARN() string {
	switch e.kind {
	case users:
		return identity.UserARN(e.account, e.path(), e.name())
	case roles:
		return identity.RoleARN(e.account, e.path(), e.name())
	}
	return ""
}

// replacePrincipal adds to txn the replacement of a principal in all resource-based policies. own is the principal's record.
func replacePrincipal(v *state.View, txn *statev1.Txn, own *statev1.Record, arn, successor string) {
	if arn == "" {
		return
	}
	for _, holder := range policyHolders {
		for r := range v.All(holder) {
			isNamed := false
			visitPolicies(r, func(text string, _ func(string)) { isNamed = isNamed || withPrincipal(text, arn, successor) != text })
			if !isNamed || r == own {
				continue
			}
			changed := proto.CloneOf(r)
			visitPolicies(changed, func(text string, replace func(string)) { replace(withPrincipal(text, arn, successor)) })
			txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
			txn.Puts = append(txn.Puts, &statev1.Record{Key: changed.GetKey(), Value: changed.GetValue()})
		}
	}
}

// principalPointer matches the location of an AWS principal in a policy or in a single statement.
var principalPointer = pattern.Lazy(`/(Not)?Principal/AWS(/\d+)?$`)

// withPrincipal returns a policy with one principal replaced, including the sessions of a role. All other text stays as it is.
func withPrincipal(document, arn, successor string) string {
	account, _, role, isRole := identity.SplitARN(arn, "role")
	if !strings.Contains(document, path.Base(arn)) {
		return document
	}
	var result strings.Builder
	decoder := jsontext.NewDecoder(strings.NewReader(document), jsontext.AllowDuplicateNames(true))
	copied := 0
	for {
		before := int(decoder.InputOffset())
		token, err := decoder.ReadToken()
		if err != nil {
			return result.String() + document[copied:]
		}
		named := identity.GlobalARN(token.String())
		isMeant := named == arn || isRole && strings.HasPrefix(named, identity.SessionARN(account, role, ""))
		if isMeant && principalPointer().MatchString(string(decoder.StackPointer())) {
			start := before + strings.IndexByte(document[before:], '"')
			result.WriteString(document[copied:start] + strconv.Quote(successor))
			copied = int(decoder.InputOffset())
		}
	}
}
