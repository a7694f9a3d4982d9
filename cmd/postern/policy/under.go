package policy

import (
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/evidence"
)

const apiIDLength = 10

// prefixOf returns the beginning of the ARNs that a value of --under means. People paste an API's ARN, or a resource of a policy.
func prefixOf(under string) (string, error) {
	prefix := under
	if star := strings.IndexByte(under, '*'); star >= 0 {
		if prefix = under[:star]; strings.Trim(under[star:], "*/") != "" {
			return "", cli.Usagef("--under %s: give the beginning of an ARN, with wildcards only at its end", under)
		}
	}
	if before, id, _ := diff.CutAPI(under + "/"); before+id == under && len(id) == apiIDLength {
		prefix += "/"
	}
	return prefix, nil
}

// requireRequests keeps two policies from passing as equal because --under leaves nothing to compare.
func requireRequests(result *evidence.Result, under string, old, changed *policy.Document) error {
	before, id, isOfAPI := diff.CutAPI(under)
	if !isOfAPI {
		return nil
	}
	everything, err := policy.Parse([]byte(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"execute-api:*","Resource":"*"}}`))
	if err != nil {
		return err
	}
	calls := diff.Options{Under: under, Attachment: diff.ToAPI(true)}
	api := diff.Options{Under: before + id + "/"}
	switch compared := result.Require("--under selects requests that the policies decide").Routine(); {
	case !isShownToApply(everything, calls):
		compared.Miss("No request has an ARN that begins with %s. After the API come the stage, the method and the path.", under)
	case !isShownToApply(old, api) && !isShownToApply(changed, api):
		compared.Miss("No statement was found to apply to %s. Check its region, account and ID.", api.Under)
	default:
		compared.Observe("")
	}
	return nil
}

// isShownToApply reports whether one of the selected requests is an example for a statement of a policy.
func isShownToApply(doc *policy.Document, o diff.Options) bool {
	r, err := diff.Compare(nil, doc, o)
	return err == nil && (r.NewlyAllowed != nil || r.NewlyExplicit != nil)
}
