package policy_test

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/workload"
)

func TestQueryChecker(t *testing.T) {
	const api = "arn:aws:execute-api:us-west-2:123456789012:abcde12345/"
	const user = `"principal":"arn:aws:iam::123456789012:user/ada",`
	const session = `"principal":"arn:aws:sts::123456789012:assumed-role/ci/run",`
	resource := func(arn string) string { return `"resource":"` + arn + `"` }
	pets := resource(api + "prod/GET/pets")
	context := func(members string) string { return pets + `,"context":{` + members + `}` }
	for _, c := range []struct{ tested, members, want string }{
		{"aws:VpcSourceIp", context(`"AWS:vpcsourceip":"10.9.0.1"`), ""},
		{"aws:VpcSourceIp", context(`"aws:SourceIp":"192.0.2.7"`), ""},
		{"aws:VpcSourceIp", context(`"aws:SourceVpce":"vpce-other","aws:VpcSourceIp":[]`), ""},
		{"aws:VpcSourceIp", context(`"aws:VpcSourceIp":[],"aws:FutureKey":" ","app:userid":"7","aws:PrincipalTag/cost center":"a"`), ""},
		{"app:tier", context(`"aws:SourceOrgID":"o-1","aws:VpceOrgID":"o-1","aws:TagKeys":["a","b"]`), ""},
		{"aws:SourceIp", context(`"aws:SourceVpce":"vpce-1a2b3c4d"`), ""},
		{"aws:SourceIp", context(`"aws:VpcSourceIp":"10.9.0.1"`), ""},
		{"aws:SourceVpce", context(`"aws:SourceVpce":"vpce-0","aws:FutureKey":"vpce-1"`), ""},
		{"aws:SourceVpce", context(`"app:endpoint":"vpce-1"`), ""},
		{"app:tier", context(`"aws:SourceVpcArn":"arn:aws:ec2:us-west-2:123456789012:vpc/vpc-1"`), ""},
		{"app:tier", context(`"app:tier":"gold"`), ""},
		{"tier", context(`"tier":"gold"`), ""},
		{"app:tier", context(`"app:tie":"red","app:tier":[]`), ""},
		{"app:tier", session + context(`"aws:PrincipalArn":"arn:aws:iam::123456789012:role/team/ci"`), ""},
		{"app:tier", resource(api + "prod/GET/"), ""},
		{"app:tier", `"action":"ec2:DescribeVpcs",` + resource("*"), ""},
		{"app:tier", `"action":"s3:GetObject",` + resource("arn:aws:s3:::bucket/a b"), ""},
		{"aws:EpochTime", context(`"aws:CurrentTime":"2020-07-01T00:00:00Z"`), ""},

		{"app:tier", context(`"VpcSourceIp":"10.9.0.1"`), "did you mean aws:VpcSourceIp?"},
		{"app:tier", context(`"aws:VpcSourceIp ":"10.9.0.1"`), "did you mean aws:VpcSourceIp?"},
		{"app:tier", context(`"aws_source_vpce":"vpce-1"`), "did you mean aws:SourceVpce?"},
		{"aws:SorceVpce", context(`"aws:SorceVpce":"vpce-1"`), "did you mean aws:SourceVpce?"},
		{"app:tier", context(`"aws:PrincipalTag/team":"interns\r"`), "not the value of an IAM tag"},
		{"app:tier", context(`"aws:PrincipalTag/team":"\"interns\""`), "not the value of an IAM tag"},
		{"app:tier", context(`"app:tier":"gold\r"`), "control character"},
		{"app:tier", context(`"aws:PrincipalTags/team":"a"`), "did you mean aws:PrincipalTag/team?"},
		{"app:tier", context(`"tier":"gold"`), "begins with a prefix"},
		{"app:tier", context(`"app:teir":"gold"`), "similar key app:tier"},
		{"aws:VpcSourceIp", context(`"asw:VpcSourceIp":"10.9.0.1"`), "similar key aws:VpcSourceIp"},
		{"aws:VpcSourceIp", context(`"aws:VpcSourceIpAddress":"10.9.0.1"`), "similar key aws:VpcSourceIp"},
		{"aws:VpcSourceIp", context(`"execute-api:VpcSourceIp":"10.9.0.1"`), "similar key aws:VpcSourceIp"},

		{"app:tier", context(`"aws:VpcSourceIp":"10.9.0.1:80"`), "not an IP address"},
		{"app:tier", context(`"aws:SourceIp":"10.9.0.0/16"`), "not an IP address"},
		{"app:tier", context(`"aws:SourceIp":["192.0.2.7","192.0.2.8"]`), "only one"},
		{"app:tier", context(`"aws:SourceVpc":"vpce-1"`), "not a VPC ID"},
		{"app:tier", context(`"aws:SourceVpce":"-"`), "not an endpoint ID"},
		{"aws:SourceVpce", context(`"aws:SourceVpce":"vpce-0123456789abcdef"`), "did you mean vpce-0123456789abcdef0?"},
		{"app:tier", context(`"aws:SourceVpce":"vpce-0123456789abcdef0-abcdefgh"`), "not an endpoint ID"},
		{"app:tier", context(`"aws:SourceVpce":"vpce-svc-0123456789abcdef0"`), "not an endpoint ID"},
		{"aws:SourceVpce", context(`"aws:SourceVpce":"vpce-0123456789abcdef0abcdefgh"`), "did you mean"},
		{"aws:SourceVpce", context(`"aws:SourceVpce":"vpce-0123456789"`), "did you mean"},
		{"aws:SourceVpce", context(`"aws:VpceId":"vpce-1"`), "such IDs in aws:SourceVpce"},
		{"app:tier", context(`"aws:SourceVpc":"vpc-cidr-assoc-0123456789abcdef0"`), "not a VPC ID"},
		{"app:tier", context(`"aws:SourceVpcArn":"arn:aws:ec2:us-west-2:123456789012:vpc-endpoint/vpce-1"`), "ARN of a VPC"},
		{"app:tier", context(`"aws:PrincipalOrgID":"o-a1b2c3d4e5-prod"`), "not an organization ID"},
		{"app:tier", context(`"aws:VpceOrgID":"ou-ab12-11111111"`), "not an organization ID"},
		{"app:tier", context(`"aws:SecureTransport":"no"`), "not a boolean"},
		{"app:tier", context(`"aws:CurrentTime":"2020-07-01 00:00:00"`), "not a date"},
		{"app:tier", context(`"aws:EpochTime":1593561600000`), "number of seconds"},
		{"app:tier", context(`"aws:EpochTime":20200701`), "number of seconds"},
		{"app:tier", context(`"aws:CurrentTime":"20200701"`), "not a date"},
		{"app:tier", context(`"aws:PrincipalAccount":12345678901`), "12 digits"},
		{"app:tier", context(`"aws:UserAgent":"curl "`), "white space"},
		{"app:tier", context(`"aws:PrincipalArn":"arn:aws:sts::123456789012:assumed-role/ci/run"`), "the role's ARN"},

		{"app:tier", resource(api + "prod/get/pets"), "followed by one of"},
		{"app:tier", resource(api + "GET/pets"), "followed by one of"},
		{"app:tier", resource(api + "*/GET/pets"), "one stage"},
		{"app:tier", resource(api + "prod/GET"), "ends at the method"},
		{"app:tier", resource(api + "prod/GET//admin"), "only one slash"},
		{"app:tier", resource(api + "prod/GET/admin?x=1"), "query string"},
		{"app:tier", resource(api + "prod/GET/admin "), "white space"},
		{"app:tier", resource("arn:aws:execute-api:*:123456789012:a/prod/GET/"), "needs a region"},
		{"app:tier", resource("arn:aws:apigateway:us-west-2::/restapis/a"), "not the ARN of an API's method"},
		{"app:tier", `"action":"Invoke",` + pets, "not the name of one action"},
		{"app:tier", `"action":"execute-api:Invok",` + pets, "did you mean execute-api:Invoke?"},
		{"app:tier", `"action":"apigateway:GET",` + pets, "does not apply"},
		{"app:tier", `"principal":"arn:aws:iam::123456789012:user/ada ",` + pets, "white space"},
		{"app:tier", `"principal":"Service:lambda.amazonaws.com",` + pets, "cannot call an API"},

		{"app:tier", user + context(`"aws:PrincipalAccount":"111122223333"`), "contradicts the principal"},
		{"app:tier", context(`"aws:RequestedRegion":"eu-west-1"`), "contradicts the resource"},
		{"app:tier", context(`"aws:CurrentTime":"2020-07-01T00:00:00Z","aws:EpochTime":1000000000`), "contradicts aws:CurrentTime"},
		{"aws:VpcSourceIp", context(`"aws:SourceVpce":"vpce-1"`), "every request with aws:SourceVpce"},
		{"aws:VpcSourceIp", context(`"aws:SourceIp":"10.9.0.1"`), "private address"},
		{"aws:VpcSourceIp", pets, "the caller's address"},
		{"aws:SourceIp", pets, "the caller's address"},
		{"aws:SecureTransport", pets, "true in every request"},
		{"aws:UserAgent", pets, "nearly every client"},
		{"aws:UserAgent", context(`"aws:UserAgent":""`), ""},
		{"aws:userid", user + pets, "every request of this principal"},
		{"aws:TokenIssueTime", session + pets, "every request of this principal"},
		{"aws:TokenIssueTime", user + pets, ""},
		{"aws:CurrentTime", pets, "add aws:CurrentTime"},
		{"aws:PrincipalAccount", context(`"aws:PrincipalArn":"arn:aws:iam::123456789012:user/ada"`), "anonymous request"},
	} {
		doc := compile(t, `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*",
			"Condition":{"StringEquals":{"`+c.tested+`":"vpce-0123456789abcdef0"}}}}`).Document()
		q, err := policy.ParseQuery([]byte("{" + c.members + "}"))
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(policy.NewQueryChecker(doc).Check(q), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s, with a policy that tests %s: got %q, want %q", c.members, c.tested, got, c.want)
		}
	}
}

func TestQueryCheckerComparesARNsWithThePolicy(t *testing.T) {
	const (
		region  = "arn:aws:execute-api:us-west-2:123456789012:"
		session = "arn:aws:sts::123456789012:assumed-role/"
		role    = "arn:aws:iam::123456789012:role/"
	)
	for _, c := range []struct{ denied, api, principal, principalARN, want string }{
		{denied: "app/ci", api: "abcde12345", principal: session + "ci/run", want: "lacks the role's path"},
		{denied: "app/*", api: "abcde12345", principal: session + "ci/run", want: "lacks the role's path"},
		{denied: "app/ci", api: "abcde12345", principal: session + "ci/run", principalARN: role + "app/ci"},
		{denied: "app/ci", api: "abcde12345", principal: session + "other/run"},
		{denied: "app/ci", api: "abcde12345", principal: role + "app/ci"},
		{denied: "ci", api: "abcde12345", principal: session + "ci/run"},
		{denied: "app/ci", api: "abcde12345", principal: role + "ci", want: "correct the path"},
		{denied: "CI", api: "abcde12345", principal: session + "ci/run", want: "the letter case"},
		{denied: "ci", api: "abcde1234", want: "did you mean abcde12345?"},
		{denied: "ci", api: "abcde12345-vpce-0123456789abcdef0", want: "did you mean abcde12345?"},
		{denied: "ci", api: "abcde12346"},
		{denied: "ci", api: "abc"},
	} {
		doc := compile(t, `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"`+region+`abcde12345/*",
			"Condition":{"ArnLike":{"aws:PrincipalArn":"`+role+c.denied+`"}}}}`).Document()
		q := &policy.Query{Resource: region + c.api + "/prod/GET/", Principal: c.principal}
		if c.principalARN != "" {
			q.Context = map[string]policy.Values{"aws:PrincipalArn": {c.principalARN}}
		}
		got := strings.Join(policy.NewQueryChecker(doc).Check(q), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("Check(%+v) = %q, want %q", c, got, c.want)
		}
	}
}

func TestWorkloadsArePossible(t *testing.T) {
	names := []string{"W1", "W2", "W3-100", "W4", "W5", "W6", "W7", "W8", "W9", "W10", "W11", "W12"}
	if testing.Short() {
		names = names[:2]
	}
	for _, name := range names {
		w, err := workload.New(name)
		if err != nil {
			t.Fatal(err)
		}
		checker := policy.NewQueryChecker(compile(t, string(w.Document)).Document())
		for _, q := range w.Queries {
			if messages := checker.Check(q); len(messages) > 0 {
				t.Fatalf("%s: Check(%+v) = %q, want no messages", name, q, messages)
			}
		}
	}
}
