package policy_test

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

func TestUnreachedStatements(t *testing.T) {
	const api = "arn:aws:execute-api:us-west-2:123456789012:abcde12345/"
	doc := compile(t, `{"Statement":[
		{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*"},
		{"Effect":"Deny","Principal":"*","Action":"*","Resource":"`+api+`prod/*"},
		{"Effect":"Deny","Principal":"*","Action":"*","NotResource":"`+api+`prod/*"}]}`).Document()
	for stage, want := range map[string][]int{"test": {1}, "prod": {2}} {
		r, err := (&policy.Query{Resource: api + stage + "/GET/"}).Request()
		if err != nil {
			t.Fatal(err)
		}
		if got := doc.UnreachedStatements([]*policy.Request{r}); !slices.Equal(got, want) {
			t.Errorf("a request to %s does not reach the statements %v, want %v", stage, got, want)
		}
	}
}
