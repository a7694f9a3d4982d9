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

// The expected changes follow "Policy evaluation outcome tables" in API Gateway's guide.
func TestWhoGainsAndLoses(t *testing.T) {
	rule := func(effect, principal, method string) string {
		return `{"Effect":"` + effect + `","Principal":` + principal +
			`,"Action":"execute-api:Invoke","Resource":"execute-api:/prod/` + method + `"}`
	}
	everyone := rule("Allow", `"*"`, "*")
	readers := rule("Allow", `"*"`, "GET/*")
	noWriters := readers + "," + rule("Deny", `"*"`, "PUT/*")
	partner := readers + "," + rule("Allow", `{"AWS":"444455556666"}`, "PUT/*")
	fromInternet := strings.Replace(everyone, "}", `,"Condition":{"Null":{"aws:SourceVpce":"true"}}}`, 1)
	for name, c := range map[string]struct {
		at *Attachment
		// The policy wide admits every caller whom narrow admits. gains lists the ways in which it admits more.
		narrow, wide, gains string
	}{
		"a Deny without effect":              {ToAPI(true, policy.AuthNone), noWriters, readers, ""},
		"a Deny against a caller's Allow":    {ToAPI(true, policy.AuthIAM), noWriters, readers, "silent"},
		"a Deny against an authorizer":       {ToAPI(true, policy.AuthCustom), noWriters, readers, "silent"},
		"an account, without signatures":     {ToAPI(true, policy.AuthNone), readers, partner, ""},
		"an account, with signatures":        {ToAPI(true, policy.AuthIAM), readers, partner, "allowed"},
		"a private API's first policy":       {ToAPI(true, policy.AuthIAM), "", readers, "allowed silent"},
		"a public API loses its policy":      {ToAPI(false, policy.AuthNone), readers, "", "allowed"},
		"a public API stays open":            {ToAPI(false, policy.AuthNone), fromInternet, "", ""},
		"a public API admits other accounts": {ToAPI(false, policy.AuthIAM), "", everyone, "allowed"},
		"an endpoint ignores authorization": {
			&Attachment{Kind: policy.EndpointPolicy, Authorizations: []policy.Auth{policy.AuthIAM}}, noWriters, readers, "",
		},
	} {
		compare := func(texts ...string) Result {
			var docs [2]*policy.Document
			for i, text := range texts {
				if text != "" {
					docs[i] = parseStatements(t, text)
				}
			}
			r, err := Compare(docs[0], docs[1], Options{Attachment: c.at, Under: "arn:aws:execute-api:eu-west-1:111122223333:a/prod/"})
			if err != nil || len(r.Undecided) > 0 {
				t.Errorf("%s: got %v, %v", name, r, err)
			}
			return r
		}
		want := [2]bool{strings.Contains(c.gains, "allowed"), strings.Contains(c.gains, "silent")}
		if r := compare(c.narrow, c.wide); [2]bool{r.NewlyAllowed != nil, r.NewlySilent != nil} != want || r.MayGain() != (c.gains != "") {
			t.Errorf("%s: got %v, want the gains %q", name, r, c.gains)
		}
		if r := compare(c.wide, c.narrow); [2]bool{r.NewlyDenied != nil, r.NewlyExplicit != nil} != want || r.MayGain() {
			t.Errorf("%s, reversed: got %v, want the opposite of the gains %q", name, r, c.gains)
		}
	}
	if !(Result{Undecided: []string{newlyAllowed}}).MayGain() {
		t.Error("an undecided comparison ruled out a gain")
	}
}
