package identity

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Unnameable returns an error message for each principal in a policy document that does not exist, or was
// created too recently to be usable. now is a time on the simulated DNS clock, and account owns the policy.
// Principals of accounts that the cluster does not have are not checked.
//
// region is the region of the policy's resource, or "" for a global resource. A principal from another AWS
// partition than the region's could never match a caller, so it is refused too.
func Unnameable(v *state.View, region, account string, document []byte, now time.Time) []string {
	var wrong []string
	for _, arn := range principals(document, "AWS") {
		if local := partition.Of(region).Local(GlobalARN(arn)); region != "" && local != arn {
			wrong = append(wrong, fmt.Sprintf("%s: %s is in another partition; write %s", arn, region, local))
			continue
		}
		global := GlobalARN(arn)
		for _, kind := range []string{"user", "role"} {
			owner, path, name, ok := SplitARN(global, kind)
			if global == Anyone(owner).ARN() {
				continue
			}
			if !ok ||
				strings.HasPrefix(path, "/aws-service-role/") ||
				strings.HasPrefix(path, "/aws-reserved/") ||
				owner != account && !hasAccount(v, owner) {
				// Skip ARNs that cannot be checked: those of another kind, roles that AWS services create
				// themselves, and principals of accounts outside the cluster.
				continue
			}
			foundPath, since := "", int64(0)
			if kind == "user" {
				u, _ := User(v, owner, name)
				foundPath, since = u.GetPath(), u.GetKnownAt()
			} else {
				r, _ := Role(v, owner, name)
				foundPath, since = r.GetPath(), r.GetKnownAt()
			}
			switch {
			case foundPath != path:
				wrong = append(wrong, fmt.Sprintf("%s: account %s has no such %s", arn, owner, kind))
			case now.UnixNano() < since:
				wrong = append(wrong, fmt.Sprintf("%s: the %s is too new: policies can name it in %v",
					arn, kind, time.Unix(0, since).Sub(now).Round(time.Millisecond)))
			}
		}
	}
	return wrong
}

// Trusts reports whether the role with an ARN exists, in the partition of a region, and
// names an AWS service, such as apigateway, in its trust policy.
func Trusts(v *state.View, region, arn, service string) bool {
	global := GlobalARN(arn)
	account, path, name, ok := SplitARN(global, "role")
	r, _ := Role(v, account, name)
	return ok && r != nil && r.GetPath() == path && partition.Of(region).Local(global) == arn &&
		slices.ContainsFunc(principals([]byte(r.GetTrustPolicy()), "Service"), func(name string) bool {
			return name == "*" || strings.HasPrefix(name, service+".")
		})
}

// GlobalARN converts an IAM ARN of any partition, such as aws-cn, to the partition "aws", in which users
// and roles are stored.
func GlobalARN(arn string) string {
	if parts := strings.SplitN(arn, ":", 3); len(parts) == 3 && parts[0] == "arn" {
		return partition.Partition{ID: parts[1]}.Global(arn)
	}
	return arn
}

// hasAccount reports whether the cluster has the IAM data of an account.
func hasAccount(v *state.View, account string) bool {
	if v.Get(AccountKey(account)) != nil {
		return true
	}
	for _, t := range []statev1.Type{statev1.Type_TYPE_USER, statev1.Type_TYPE_ROLE} {
		for range v.List(t, account, "", "") {
			return true
		}
	}
	return false
}

// principals returns the principals of one type in a valid policy document, and "*" for
// a statement about everyone.
func principals(document []byte, kind string) []string {
	var out []string
	var doc map[string]json.RawMessage
	if json.Unmarshal(document, &doc) != nil {
		return nil
	}
	for _, raw := range oneOrMore(doc["Statement"]) {
		var statement map[string]json.RawMessage
		if json.Unmarshal(raw, &statement) != nil {
			continue
		}
		for _, element := range []string{"Principal", "NotPrincipal"} {
			var byType map[string]json.RawMessage
			if json.Unmarshal(statement[element], &byType) != nil {
				if statement[element] != nil {
					out = append(out, "*")
				}
				continue
			}
			for _, one := range oneOrMore(byType[kind]) {
				var text string
				if json.Unmarshal(one, &text) == nil {
					out = append(out, text)
				}
			}
		}
	}
	return out
}

func oneOrMore(raw json.RawMessage) []json.RawMessage {
	var list []json.RawMessage
	if json.Unmarshal(raw, &list) == nil {
		return list
	}
	return []json.RawMessage{raw}
}
