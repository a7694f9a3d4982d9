package apifile

import (
	"strings"
	"testing"
)

// serviceWithVariables has a word in upper case for each setting and value that a test replaces.
const serviceWithVariables = `service: a
plugins: [serverless-domain-manager]
provider:
  endpointType: "TYPE"
  apiGateway: {usagePlan: {quota: {limit: "QUOTA"}}, resourcePolicy: [` + statement + `]}
functions:
  check: {handler: a, environment: {token: "TOKEN"}}
  other-check: {handler: "HANDLER"}
  list:
    memorySize: ${self:custom.memory}
    events:
    - http: {method: get, path: a, authorizer: check, private: "KEYED"}
    - http: {method: put, path: a, authorizer: {name: b, arn: !GetAtt OtherDashcheckLambdaFunction.Arn }}
custom:
  customDomain: {domainName: "DOMAIN"}
  memory: MEMORY
  plain: VALUE
  chain: ${self:custom.plain}
  by: {dev: VALUE}
  of-dev: VALUE
  dev: {own: VALUE, memory: MEMORY}
  a-dev-b: {own: VALUE}
  stage: VALUE
  list: [VALUE]
  deep:
    dev: ${param:first}
params: {default: {first: VALUE, memory: MEMORY}}
stages: {dev: {params: {second: VALUE, memory: MEMORY}}}
`

// However a setting takes its value from the file, the gate notices a change of that value. The gate ignores the values beside it,
// unless the setting is compared, and its value can come from elsewhere.
func TestEveryVariableIsFollowed(t *testing.T) {
	uses := map[string]struct {
		old, changed string
		isCompared   bool
	}{
		"TYPE":    {"private", "regional", true},
		"KEYED":   {"true", "false", true},
		"QUOTA":   {"1000", "1", false},
		"TOKEN":   {"a", "b", false},
		"HANDLER": {"a", "b", false},
		"DOMAIN":  {"a", "b", false},
	}
	for _, variable := range []string{
		"${self:custom.plain}",
		"${self:custom.chain}",
		"${self:custom.list.0}",
		"${self:custom.by.${sls:stage}}",
		"${self:custom.of-${sls:stage}}",
		"${self:custom.deep.${sls:stage}}",
		"${self:custom.${sls:stage}.own}",
		"${self:custom.${opt:stage, 'dev'}.own}",
		"${self:custom.a-${sls:stage}-b.own}",
		"${self:custom.by.${opt:stage, self:custom.stage}}",
		"${opt:value, self:custom.plain}",
		"${strToBool(${self:custom.plain})}",
		"${vault:${self:custom.plain}}",
		"${param:first}",
		"${param:second}",
		"${file(values.yml)}",
		"${opt:value, file(values.yml)}",
	} {
		for word, use := range uses {
			write := func(value, memory string) Attachment {
				text := strings.NewReplacer(word, variable, "VALUE", value, "MEMORY", memory).Replace(serviceWithVariables)
				return attachmentOf(t, text)
			}
			passes := func(changed Attachment) bool {
				got := Compare(write(use.old, "128"), changed, false)
				// The value of an included file is not in the compared files, so a pass must list it.
				return len(got.Access)+len(got.Doubts) == 0 && (len(got.References) == 0 || !strings.Contains(variable, "file("))
			}
			if passes(write(use.changed, "128")) {
				t.Errorf("%s: a change of %s passes", word, variable)
			}
			isComputed := strings.Contains(variable, "strToBool") || strings.Contains(variable, "vault")
			if (!use.isCompared || !isComputed) && !strings.Contains(variable, "file(") && !passes(write(use.old, "256")) {
				t.Errorf("%s: another memory size fails beside %s", word, variable)
			}
		}
	}
}
