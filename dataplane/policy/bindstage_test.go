package policy_test

import (
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

func TestBindToStage(t *testing.T) {
	known := &policy.Known{Action: policy.DefaultAction, Resource: "arn:aws:execute-api:us-west-2:123456789012:a/prod/", IsStage: true}
	for pattern, matchesAll := range map[string]bool{
		"*/*": true, "*/*/*": true, "prod/*/*": true, "pr*/*/*": true,
		"*/*/*/*": false, "prod/*/*/*": false, "*/GET/*": false, "*/*/": false, "*/*/?*": false, "*/*/*a": false, "prod/": false,
	} {
		text := `{"Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"execute-api:/` + pattern + `"}}`
		doc, err := policy.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		program, err := policy.Compile(doc)
		if err != nil {
			t.Fatal(err)
		}
		if _, isConstant := program.Bind(known).Constant(); isConstant != matchesAll {
			t.Errorf("%s: the decision is constant: %v, want %v", pattern, isConstant, matchesAll)
		}
	}
}
