package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/controlplane"
)

// A user who may only read APIs finds nothing else on any page, and can change nothing.
func TestRestrictedUserOnEveryPage(t *testing.T) {
	chromium(t)
	keys := make(chan [2]string, 1)
	site := startNode(t, controlplane.AuthSigV4, func(_, id, secret string) { keys <- [2]string{id, secret} })
	key := <-keys
	root := clientAt(site, key[0], key[1])
	consumer, _ := deployShop(t, root)
	users := iam.NewFromConfig(root)
	name := aws.String("reader")
	must(users.CreateUser(t.Context(), &iam.CreateUserInput{UserName: name}))(t)
	must(users.PutUserPolicy(t.Context(), &iam.PutUserPolicyInput{
		UserName:       name,
		PolicyName:     name,
		PolicyDocument: aws.String(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"apigateway:GET","Resource":"*"}}`),
	}))(t)
	own := must(users.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: name}))(t).AccessKey

	b := openTab(t, site)
	b.as(1400, "light")
	b.goTo("/console/apis")
	b.fill("Access key ID", *own.AccessKeyId)
	b.fill("Secret access key", *own.SecretAccessKey)
	b.press("Sign in")
	b.until("stock")
	b.expectRefusals()

	// The names of the consumer's stack, function and role all begin with "consumer", and its VPC's range begins with "10.".
	get := func(path string) string {
		source := look[string](b, fmt.Sprintf("fetch(%q).then(r => r.text())", "/console/"+path))
		for _, secret := range []string{"consumer-", "stacks/provider", "stacks/consumer", ".0.0/16"} {
			if strings.Contains(source, secret) && !strings.Contains(path, secret) && !strings.Contains(path, "create") {
				t.Errorf("/console/%s shows %q to a user who may only read APIs", path, secret)
			}
		}
		return source
	}
	paths := crawl(get)
	if len(paths) < 15 {
		t.Errorf("the user reaches only %q", paths)
	}
	for _, path := range []string{"stacks", "stacks/consumer", "functions/" + consumer["FunctionName"], "endpoints/" + consumer["EndpointId"], "roles"} {
		b.goTo("/console/" + path)
		b.until("is not authorized to perform")
	}
	b.goTo("/console/")
	b.accessible("the overview of a restricted user")

	b.goTo("/console/apis?create")
	b.fill("API name", "forbidden")
	b.press("Create API")
	b.until("not authorized to perform: apigateway:POST")
	if all := must(apigateway.NewFromConfig(root).GetRestApis(t.Context(), &apigateway.GetRestApisInput{}))(t); len(all.Items) != 1 {
		t.Errorf("there are %d APIs, want only the stack's", len(all.Items))
	}
}
