package diff

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

// TestOtherServices checks the verdict for policies that decide requests of other services.
func TestOtherServices(t *testing.T) {
	const (
		logs   = `{"Effect":"Allow","Action":["logs:PutLogEvents","execute-api:Invoke"],"Resource":"*","Condition":{"Bool":{"aws:MultiFactorAuthPresent":"true"}}}`
		invoke = `{"Effect":"Allow","Action":"execute-api:Invoke","Resource":"*"}`
	)
	for _, c := range []struct {
		name, old, new string
		options        Options
		want           Verdict
	}{
		{"another action", `{"Effect":"Allow","Action":"apigateway:GET","Resource":"*"}`, `{"Effect":"Allow","Action":"apigateway:*","Resource":"*"}`, Options{}, Different},
		{"another resource", `{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::a"}`, `{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::b"}`, Options{}, Different},
		{"a condition less", logs + "," + invoke, `{"Effect":"Allow","Action":"logs:PutLogEvents","Resource":"*"},` + invoke, Options{}, Different},
		{"only calls of an API", logs + "," + invoke, invoke, Options{Under: "arn:aws:execute-api:us-west-2:123456789012:abcde12345/"}, Equal},
		{"only another service", `{"Effect":"Allow","Action":"s3:*","Resource":"*"}`, `{"Effect":"Allow","Action":"s3:Get*","Resource":"*"}`, Options{Given: &policy.Query{Action: "s3:PutObject"}}, Different},
		{"the same in another order", logs + "," + invoke, invoke + `,{"Resource":["*"],"Condition":{"Bool":{"aws:multifactorauthpresent":["true"]}},"Action":["execute-api:Invoke","logs:PutLogEvents"],"Effect":"Allow","Sid":"Logs"}`, Options{}, Equal},
		{"buckets", `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"*"}`, `{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"*"}`, Options{}, Different},
		{"one bucket or the other", `{"Effect":"Allow","Principal":"*","Action":"*","Resource":"arn:aws:s3:::a"}`, `{"Effect":"Allow","Principal":"*","Action":"*","Resource":"arn:aws:s3:::b"}`, Options{}, Different},
		{"an API's policy", `{"Effect":"Allow","Principal":"*","Action":["s3:*","execute-api:Invoke"],"Resource":"*"}`, `{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*"}`, Options{Under: "arn:aws:execute-api:us-west-2:123456789012:abcde12345/"}, Equal},
		{"of an API or a bucket", `{"Effect":"Allow","Principal":"*","Action":["s3:*","execute-api:Invoke"],"Resource":"*"}`, `{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*"}`, Options{}, Different},
		{"every resource of an API call", invoke, `{"Effect":"Allow","Action":"execute-api:Invoke","Resource":"arn:*:execute-api:*"}`, Options{}, Equal},
		{"every action on an API", `{"Effect":"Allow","Action":"*","Resource":"arn:*:execute-api:*"}`, `{"Effect":"Allow","Action":"execute-api:*","Resource":"*"}`, Options{}, Equal},
		{"a wildcard covers a name", `{"Effect":"Allow","Action":["s3:Get*","S3:GetObject"],"Resource":"*"}`, `{"Effect":"Allow","Action":"s3:get*","Resource":"*"}`, Options{}, Equal},
		{"actions without a resource", `{"Effect":"Allow","Action":"ec2:*","Resource":"arn:*:*:*:*:*"}`, `{"Effect":"Allow","Action":"ec2:*","Resource":"*"}`, Options{}, Different},
		{"a prefix that names no service", `{"Effect":"Allow","Action":"s3:Get*","Resource":"*"}`, `{"Effect":"Allow","Action":"s3:*","Resource":"*"}`, Options{Under: "arn:aws:"}, Different},
		{"everything in an API's policy", `{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"}`, `{"Effect":"Allow","Principal":"*","Action":"execute-api:*","Resource":"*"}`, Options{}, Equal},
		{"statements about APIs alone", invoke, `{"Effect":"Allow","Action":"*","Resource":"arn:*:execute-api:*"}`, Options{Given: &policy.Query{Action: "execute-api:Invoke"}}, Equal},
	} {
		t.Run(c.name, func(t *testing.T) {
			var docs [2]*policy.Document
			for i, statements := range []string{c.old, c.new} {
				var err error
				if docs[i], err = policy.Parse([]byte(`{"Version":"2012-10-17","Statement":[` + statements + `]}`)); err != nil {
					t.Fatal(err)
				}
			}
			r, err := Compare(docs[0], docs[1], c.options)
			if err != nil || r.Verdict != c.want {
				t.Errorf("Compare: error %v, result %s; want the verdict %v", err, r, c.want)
			}
		})
	}
}

func parseStatements(t *testing.T, statements string) *policy.Document {
	t.Helper()
	d, err := policy.ParseGeneral([]byte(`{"Version":"2012-10-17","Statement":[` + statements + `]}`))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestWitnessesOfOtherServices checks that both directions are reported, each with a request that
// a reader recognizes from the policies.
func TestWitnessesOfOtherServices(t *testing.T) {
	const (
		ada  = "arn:aws:iam::123456789012:user/ada "
		oidc = "arn:aws:iam::111122223333:oidc-provider/example.com"
	)
	trust := func(effect, principal, action string) string {
		return `{"Effect":"` + effect + `","Principal":` + principal + `,"Action":"` + action + `"}`
	}
	for _, c := range []struct {
		name, old, new  string
		allowed, denied string
	}{
		{
			name:    "narrower for APIs and wider for IAM",
			old:     `{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":"iam:*","Resource":"*"}`,
			new:     `{"Effect":"Allow","Action":"iam:*","Resource":"*"}`,
			allowed: ada + "iam:Example arn:aws:iam::123456789012:example",
			denied:  ada + "execute-api:Invoke arn:aws:execute-api:us-east-1:123456789012:abcde12345/prod/GET/pets",
		},
		{
			name:    "another bucket",
			old:     `{"Effect":"Allow","Action":"s3:PutObject","Resource":"arn:aws:s3:::a/*"}`,
			new:     `{"Effect":"Allow","Action":"s3:PutObject","Resource":["arn:aws:s3:::a/*","arn:aws:s3:::b/*"]}`,
			allowed: ada + "s3:PutObject arn:aws:s3:::b/example",
		},
		{
			name:    "one more service assumes a role",
			old:     trust("Allow", `{"Service":"lambda.amazonaws.com"}`, "sts:AssumeRole"),
			new:     trust("Allow", `{"Service":["lambda.amazonaws.com","ec2.amazonaws.com"]}`, "sts:AssumeRole"),
			allowed: "Service:ec2.amazonaws.com sts:AssumeRole " + exampleRole,
		},
		{
			name:    "a service is no identity provider of the same name",
			old:     trust("Allow", `{"Service":"a.amazonaws.com"}`, "sts:AssumeRole"),
			new:     trust("Allow", `{"Federated":"a.amazonaws.com"}`, "sts:AssumeRole"),
			allowed: "Federated:a.amazonaws.com sts:AssumeRole " + exampleRole,
			denied:  "Service:a.amazonaws.com sts:AssumeRole " + exampleRole,
		},
		{
			name: "every identity provider but one",
			old:  trust("Allow", `{"Federated":"`+oidc+`"}`, "sts:AssumeRoleWithWebIdentity"),
			new: trust("Allow", `{"Federated":"*"}`, "sts:AssumeRoleWithWebIdentity") + "," +
				trust("Deny", `{"Federated":"`+oidc+`"}`, "sts:*"),
			allowed: "Federated:y sts:AssumeRoleWithWebIdentity " + exampleRole,
			denied:  "Federated:" + oidc + " sts:AssumeRoleWithWebIdentity " + exampleRole,
		},
		{
			name:   "NotPrincipal exempts a service",
			old:    `{"Effect":"Allow","Principal":{"Service":"s3.amazonaws.com"},"Action":"sqs:SendMessage","Resource":"*"},{"Effect":"Deny","NotPrincipal":{"Service":"s3.amazonaws.com"},"Action":"*","Resource":"*"}`,
			new:    `{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}`,
			denied: "Service:s3.amazonaws.com sqs:SendMessage arn:aws:sqs:us-east-1:123456789012:example",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, err := Compare(parseStatements(t, c.old), parseStatements(t, c.new), Options{})
			if err != nil || len(r.Undecided) > 0 {
				t.Fatalf("Compare: error %v, result %s; want nothing undecided", err, r)
			}
			request := func(w *Witness) string {
				if w == nil {
					return ""
				}
				if w.Hypothetical {
					t.Errorf("the witness is marked hypothetical: %s", w.Summary())
				}
				return w.Request.Principal + " " + w.Request.Action + " " + w.Request.Resource
			}
			if got := request(r.NewlyAllowed); got != c.allowed {
				t.Errorf("newly allowed: %q, want %q", got, c.allowed)
			}
			if got := request(r.NewlyDenied); got != c.denied {
				t.Errorf("newly denied: %q, want %q", got, c.denied)
			}
		})
	}
}

func TestTrustPolicyAgainstAnotherKind(t *testing.T) {
	trust := parseStatements(t, `{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}`)
	other := parseStatements(t, `{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole","Resource":"*"}`)
	if r, err := Compare(trust, other, Options{}); err == nil {
		t.Errorf("got %s, want an error", r)
	}
}

// TestSmallWorldOfServices compares seeded random policies over a few services and callers. It
// evaluates every request of that world, and each difference must have been reported.
func TestSmallWorldOfServices(t *testing.T) {
	actions := []string{"*", "s3:*", "s3:Get*", "s3:GetObject", "iam:*User", "iam:CreateUser", "execute-api:*"}
	resources := []string{"*", "arn:aws:s3:::a/*", "arn:aws:s3:::*", "arn:aws:iam::*:user/*", "arn:*:*:*:*:*"}
	principals := []string{`"*"`, `{"Service":"a"}`, `{"Service":["a","b"]}`, `{"Federated":"a"}`, `{"Federated":"*","AWS":"111122223333"}`}
	var requests []*policy.Request
	for _, caller := range []string{"", "Service:a", "Service:b", "Service:c", "Federated:a", "Federated:c", "arn:aws:iam::111122223333:root"} {
		for _, action := range []string{"s3:GetObject", "s3:GetAcl", "s3:PutObject", "iam:CreateUser", "iam:GetUser", "ec2:DescribeVpcs"} {
			for _, resource := range []string{"*", "arn:aws:s3:::a/k", "arn:aws:s3:::b", "arn:aws:iam::111122223333:user/u"} {
				r, err := (&policy.Query{Principal: caller, Action: action, Resource: resource}).Request()
				if err != nil {
					t.Fatal(err)
				}
				requests = append(requests, r)
			}
		}
	}
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(from ...string) string { return from[random.IntN(len(from))] }
		statement := func() string {
			return fmt.Sprintf(`{"Effect":%q,%q:%s,%q:%q,%q:%q}`, pick("Allow", "Allow", "Deny"),
				pick("Principal", "Principal", "NotPrincipal"), pick(principals...),
				pick("Action", "Action", "NotAction"), pick(actions...),
				pick("Resource", "Resource", "NotResource"), pick(resources...))
		}
		common := `{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"*"},` + statement() + "," + statement() + ","
		old := parseStatements(t, common+statement())
		changed := parseStatements(t, common+statement())
		r, err := Compare(old, changed, Options{})
		if err != nil || len(r.Undecided) > 0 {
			t.Fatalf("seed %d: %v, %s", seed, err, r)
		}
		j, err := newJudge(&given{}, old, changed)
		if err != nil {
			t.Fatal(err)
		}
		for _, request := range requests {
			_, from := j.decide(j.old, request)
			_, to := j.decide(j.new, request)
			for _, d := range directions {
				if _, shows := d.shows(j.given, nil, from, to); shows && *d.slot(&r) == nil {
					t.Fatalf("seed %d: %s is not reported for %s on %s\n%s\n%s",
						seed, d.name, request.Action, request.Resource, old.Text(), changed.Text())
				}
			}
		}
	}
}

func TestPlaceholdersStandForRealValues(t *testing.T) {
	for value, isHypothetical := range map[string]bool{
		"${vpce_id}": false, "${var.id}": false, "{{vpceID}}": false, "<endpoint id>": false, "YOUR_VPCE": false, "vcpe-1": true,
	} {
		old := `{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*",` +
			`"Condition":{"StringEquals":{"aws:SourceVpce":["vpce-0a","` + value + `"]}}}`
		changed := strings.Replace(old, `,"`+value+`"`, "", 1)
		r, err := Compare(parseStatements(t, old), parseStatements(t, changed), Options{})
		if err != nil || r.NewlyDenied == nil || r.NewlyDenied.Hypothetical != isHypothetical {
			t.Errorf("%s: got %v and %s, want a hypothetical example: %t", value, err, r, isHypothetical)
		}
	}
}
