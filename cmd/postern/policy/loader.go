package policy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

const (
	fromAWS       = "deploy it, and pass the output of `aws apigateway get-rest-api --rest-api-id ID`"
	fromTemplate  = "to obtain its policy with all values, " + fromAWS + "; `postern check -- COMMAND` judges a whole project"
	fromTerraform = "to obtain its policy, print it with `terraform output -raw NAME` or `terraform console`, or " + fromAWS
	fromPlan      = "to obtain one of its policies, run `terraform show -json PLAN | " +
		"jq -r '.resource_changes[] | select(.address == \"ADDRESS\").change.after.policy'`, with before for the old one, or " + fromAWS
	withoutPolicy = "if the API has no policy yet, pass an empty file, such as /dev/null, to policy diff"
)

// hclStart matches the lines with which Terraform writes a policy.
var hclStart = pattern.Lazy(`(?m)^\s*((\w+\s*=\s*)?(jsonencode\(|<<)|(resource|data)\s+"|statement\s*\{|\{?\s*"?(Version|Statement)"?\s*=)`)

// unquotedExpression matches a value that Terraform's templatefile substitutes.
var unquotedExpression = pattern.Lazy(`"\s*:\s*\$\{`)

// expressionInList matches such a value in a list in brackets, where YAML does not allow braces without quotes.
var expressionInList = pattern.Lazy(`([\[,]\s*)(\$\{[^{}\n]*\})`)

var yamlStart = pattern.Lazy(`(?m)^(Statement|openapi|swagger|provider|resourcePolicy|x-amazon-apigateway-policy):`)

var errNoPolicy = errors.New("the API or domain name has no resource policy")

// attachment is what a file says about the place of its policy. Its fields are empty if the file does not say.
type attachment struct {
	// kind is a value of --kind.
	kind string
	// owner is the ID of the API whose resource policy this is.
	owner string
	// isOfRole is true for an inline policy of a role, which may be longer than a managed policy.
	isOfRole bool
	// isQuoted is true if the whole file is a policy in the quoting in which AWS returns it.
	isQuoted bool
	// isOfDomain is true for the policy of a private domain name, and domain is the ARN for which an edge evaluates that policy.
	isOfDomain bool
	domain     string
	// describe reads the rest of a file that describes a whole API. It is nil for any other file.
	describe func() description
}

// policyText is the JSON of a policy.
type policyText struct {
	json []byte
	attachment
}

// policyFile is a parsed policy. doc is nil if the file is empty.
type policyFile struct {
	doc *policy.Document
	attachment
}

// findPolicy finds the policy in a file, which may be JSON, quoted JSON, YAML, or a document that contains it. It returns any
// other text unchanged, so that the policy's parser says what is wrong.
func findPolicy(text []byte) (policyText, error) {
	if _, err := policy.ParseGeneral(text); err == nil {
		return policyText{json: text}, nil
	}
	plain, err := policy.Unwrap(string(text))
	isQuoted := err == nil && plain != string(bytes.TrimSpace(text))
	if isQuoted {
		text = []byte(plain)
	}
	// The limit on the size also limits what aliases may add.
	root, syntaxErr := document.Parse(text, len(text))
	if found, err := findInContainer(root); found.json != nil || err != nil {
		return found, err
	}
	// Regular expressions are slow, and the start of a file shows its format.
	start := bytes.TrimSpace(text)
	start = start[:min(len(start), 256<<10)]
	isJSON := bytes.HasPrefix(start, []byte("{"))
	switch {
	case isJSON && !json.Valid(text) && unquotedExpression().Match(start):
		return policyText{}, errors.New("this is a Terraform template, not a policy: " + fromTerraform)
	case root.Get("Statement") != nil:
		found, err := embeddedPolicy(root)
		if isJSON {
			found = text
		}
		return policyText{json: found, attachment: attachment{isQuoted: isQuoted}}, err
	case root.Get("Resources") != nil:
		return policyText{}, errors.New("this is a CloudFormation template, not a policy: " + fromTemplate)
	case root.Get("format_version") != nil && root.Get("terraform_version") != nil:
		return policyText{}, errors.New("this is a Terraform plan or state, not a policy: " + fromPlan)
	case hclStart().Match(start):
		return policyText{}, errors.New("this is Terraform's HCL, not a policy: " + fromTerraform)
	case syntaxErr != nil && (yamlStart().Match(start) || errors.Is(syntaxErr, document.ErrAliasesTooLarge)):
		return policyText{}, withExpression(syntaxErr, text)
	}
	return policyText{json: text}, nil
}

// withExpression adds the cause to a syntax error that disappears if the expressions in lists are quoted.
func withExpression(syntaxErr error, text []byte) error {
	match := expressionInList().FindSubmatch(text)
	if match == nil {
		return syntaxErr
	}
	quoted := expressionInList().ReplaceAll(text, []byte(`$1"$2"`))
	if _, err := document.Parse(quoted, len(quoted)); err != nil && err.Error() == syntaxErr.Error() {
		return syntaxErr
	}
	return fmt.Errorf("%w: YAML does not allow %s in a list without quotes; quote it, or pass the rendered template, "+
		"as `terraform console` prints it for templatefile", syntaxErr, match[2])
}

func embeddedPolicy(v *document.Value) ([]byte, error) {
	if v.Kind != document.Text {
		w := alignedJSON{line: 1, column: 1}
		err := w.writeValue(v)
		return w.out, err
	}
	text := v.Text
	// IAM's API returns documents in URL encoding, which only some clients decode.
	if decoded, err := url.PathUnescape(text); err == nil && strings.HasPrefix(text, "%") {
		text = decoded
	}
	plain, err := policy.Unwrap(text)
	return []byte(plain), err
}

// parsePolicy parses the policy in a file's text.
func parsePolicy(name string, text []byte, parse func([]byte) (*policy.Document, error)) (policyFile, error) {
	found, err := findPolicy(text)
	if err != nil {
		return policyFile{attachment: found.attachment}, fmt.Errorf("%s: %w", name, err)
	}
	doc, err := parse(found.json)
	if err != nil {
		err = cmp.Or(cli.PolicyFile.Check(name, text), fmt.Errorf("%s: %w", name, err))
	}
	return policyFile{doc: doc, attachment: found.attachment}, err
}
