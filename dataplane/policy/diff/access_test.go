package diff

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

// These rows cover what the comparison with a real edge, in package edge, does not draw.
func TestAccess(t *testing.T) {
	const allow = `{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*"}`
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(allow) }
	when := func(effect, operator string) string {
		return edit("Allow", effect, "}", `,"Condition":{"`+operator+`":{"aws:SourceVpce":"vpce-1"}}}`)
	}
	on := func(resource string) string { return edit(`"*"}`, `"arn:aws:execute-api:*:*:`+resource+`"}`) }
	ofCaller := strings.NewReplacer(`"Principal":"*",`, "").Replace
	ours := when("Allow", "StringEquals")
	notOthers := allow + "," + when("Deny", "StringNotEquals")
	noInvalidation := allow + "," + edit("Allow", "Deny", "Invoke", "InvalidateCache")
	endpoint := &Attachment{Kind: policy.EndpointPolicy}
	public, private := ToAPI(false), ToAPI(true)
	for name, c := range map[string]struct {
		at       *Attachment
		old, new string
		want     Verdict
	}{
		"a Deny overrides other policies":        {private, notOthers, ours, Different},
		"a token needs the policy's Allow":       {ToAPI(true, policy.AuthCognito, policy.AuthJWT), notOthers, ours, Equal},
		"a token suffices without a policy":      {ToAPI(false, policy.AuthCognito), "", ours, Different},
		"an endpoint must allow":                 {endpoint, notOthers, ours, Equal},
		"an endpoint without a policy is open":   {endpoint, "", allow, Equal},
		"an endpoint sees signed callers":        {endpoint, ours, ours + "," + edit(`"*",`, `{"AWS":"111122223333"},`), Different},
		"an endpoint decides about domain names": {endpoint, allow, on("*/*/*/*"), Different},
		"so does the policy of a domain name":    {private, on("/domainnames/a"), on("/domainnames/b"), Different},
		"a caller's Deny overrides others":       {public, ofCaller(notOthers), ofCaller(ours), Different},
		"a caller's calls have a path":           {public, ofCaller(on("a/*")), ofCaller(on("a/*/*/*")), Equal},
		"a caller can use WebSockets":            {public, ofCaller(on("a/*/$connect")), ofCaller(on("b/*/$connect")), Different},
		"no endpoint has an empty ID":            {private, notOthers, allow + "," + when("Deny", "ForAnyValue:StringNotEquals"), Equal},
		"private calls have an endpoint":         {private, ours, when("Allow", "StringEqualsIfExists"), Equal},
		"public calls have none":                 {public, ours, when("Allow", "StringEqualsIfExists"), Different},
		"an API of unknown type":                 {public, ours, strings.ReplaceAll(ours, "-1", "-2"), Different},
		"an API can forbid invalidations":        {private, allow, noInvalidation, Different},
		"an endpoint cannot":                     {endpoint, allow, noInvalidation, Equal},
		"a bucket without a policy is closed":    {public, "", edit("execute-api:Invoke", "s3:*"), Different},
	} {
		var old *policy.Document
		if c.old != "" {
			old = parseStatements(t, c.old)
		}
		if r, err := Compare(old, parseStatements(t, c.new), Options{Attachment: c.at}); err != nil || r.Verdict != c.want {
			t.Errorf("%s: got %v (%v), want %s", name, r, err, c.want)
		}
	}
}
