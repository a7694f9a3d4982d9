package iam

import (
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// revokeTrust replaces a deleted user or role by its unique ID in every trust policy, as IAM does. A successor with the same name
// then cannot assume those roles.
func revokeTrust(v *state.View, txn *statev1.Txn, deleted *entity) {
	arn := identity.RoleARN(deleted.account, deleted.path(), deleted.name())
	if deleted.kind != roles {
		arn = identity.UserARN(deleted.account, deleted.path(), deleted.name())
	}
	for r := range v.All(statev1.Type_TYPE_ROLE) {
		var document map[string]any
		text := r.GetRole().GetTrustPolicy()
		if deleted.kind == groups || r.GetRole().GetId() == deleted.id() || !strings.Contains(text, deleted.name()) ||
			json.Unmarshal([]byte(text), &document) != nil || !replacePrincipal(document, arn, deleted.id()) {
			continue
		}
		role := proto.CloneOf(r.GetRole())
		// Encoding decoded JSON cannot fail.
		changed, _ := json.Marshal(document)
		role.TrustPolicy = string(changed)
		txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
		txn.Puts = append(txn.Puts, service.ReplaceTxn(r, role).GetPuts()...)
	}
}

// replacePrincipal replaces an ARN among the principals of a decoded policy.
func replacePrincipal(document map[string]any, arn, id string) (found bool) {
	isDeleted := func(name any) bool {
		text, _ := name.(string)
		return identity.GlobalARN(text) == arn
	}
	statements, isList := document["Statement"].([]any)
	if !isList {
		statements = []any{document["Statement"]}
	}
	for _, statement := range statements {
		members, _ := statement.(map[string]any)
		principal, _ := members["Principal"].(map[string]any)
		if isDeleted(principal["AWS"]) {
			principal["AWS"] = id
			found = true
		}
		for names, _ := principal["AWS"].([]any); slices.ContainsFunc(names, isDeleted); found = true {
			names[slices.IndexFunc(names, isDeleted)] = id
		}
	}
	return found
}
