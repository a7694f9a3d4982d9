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
)

// hclStart matches the lines with which Terraform writes a policy.
var hclStart = pattern.Lazy(`(?m)^\s*((\w+\s*=\s*)?(jsonencode\(|<<)|(resource|data)\s+"|statement\s*\{|\{?\s*"?(Version|Statement)"?\s*=)`)

// unquotedExpression matches a value that Terraform's templatefile substitutes.
var unquotedExpression = pattern.Lazy(`"\s*:\s*\$\{`)

var yamlStart = pattern.Lazy(`(?m)^Statement:`)

var errNoPolicy = errors.New("the API has no resource policy")

// attachment is what a file says about the place of its policy. Its fields are empty if the file does not say.
type attachment struct {
	// kind is a value of --kind.
	kind string
	// owner is the ID of the API whose resource policy this is.
	owner string
	// isOfRole is true for an inline policy of a role, which may be longer than a managed policy.
	isOfRole bool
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

// findPolicy finds the policy in a file, which may be JSON, quoted JSON, YAML, or the whole output of the AWS CLI. It returns any
// other text unchanged, so that the policy's parser says what is wrong.
func findPolicy(text []byte) (policyText, error) {
	if _, err := policy.ParseGeneral(text); err == nil {
		return policyText{json: text}, nil
	}
	if plain, err := policy.Unwrap(string(text)); err == nil && plain != string(bytes.TrimSpace(text)) {
		text = []byte(plain)
	}
	root, syntaxErr := document.Parse(text, maxInputFile)
	for _, output := range []struct {
		policy *document.Value
		attachment
	}{
		{root.Get("policy"), attachmentToAPI(root)},
		{root.Get("PolicyDocument"), attachment{kind: "identity", isOfRole: root.Get("RoleName") != nil}},
		{root.Get("PolicyVersion").Get("Document"), attachment{kind: "identity"}},
	} {
		if output.policy != nil {
			found, err := embeddedPolicy(output.policy)
			return policyText{json: found, attachment: output.attachment}, err
		}
	}
	isJSON := bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
	switch {
	case isJSON && !json.Valid(text) && unquotedExpression().Match(text):
		return policyText{}, errors.New("this is a Terraform template, not a policy: " + fromTerraform)
	case root.Get("Statement") != nil:
		found, err := embeddedPolicy(root)
		if isJSON {
			found = text
		}
		return policyText{json: found}, err
	case root.Get("id") != nil && root.Get("createdDate") != nil:
		return policyText{}, errNoPolicy
	case root.Get("Resources") != nil:
		return policyText{}, errors.New("this is a CloudFormation template, not a policy: " + fromTemplate)
	case hclStart().Match(text):
		return policyText{}, errors.New("this is Terraform's HCL, not a policy: " + fromTerraform)
	case syntaxErr != nil && yamlStart().Match(text):
		return policyText{}, syntaxErr
	}
	return policyText{json: text}, nil
}

func attachmentToAPI(api *document.Value) (a attachment) {
	if id := api.Get("id"); id != nil {
		a.owner = id.Text
	}
	types := api.Get("endpointConfiguration").Get("types")
	if types != nil && len(types.Items) == 1 && types.Items[0].Text == "PRIVATE" {
		a.kind = "private"
	}
	return a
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

// alignedJSON writes each value on the line that it has in its file, so that a problem's line refers to that file.
type alignedJSON struct {
	out          []byte
	line, column int
}

func (w *alignedJSON) write(text string) {
	w.out = append(w.out, text...)
	w.column += len(text)
}

func (w *alignedJSON) writeAt(at *document.Value, text string) {
	for ; w.line < at.Line; w.line++ {
		w.write("\n")
		w.column = 1
	}
	w.write(strings.Repeat(" ", max(at.Column-w.column, 0)) + text)
}

func (w *alignedJSON) writeString(at *document.Value, text string) {
	// Encoding a string cannot fail.
	quoted, _ := json.Marshal(text)
	w.writeAt(at, string(quoted))
}

func isTemplateFunction(v *document.Value) bool {
	return v.Tag != "" || len(v.Fields) == 1 && (v.Fields[0].Key == "Ref" || strings.HasPrefix(v.Fields[0].Key, "Fn::"))
}

func (w *alignedJSON) writeValue(v *document.Value) (err error) {
	switch {
	case isTemplateFunction(v):
		return fmt.Errorf("line %d calls a function of a CloudFormation template: %s", v.Line, fromTemplate)
	case v.Kind == document.Null:
		w.writeAt(v, "null")
	case v.Kind == document.List:
		w.writeAt(v, "[")
		for i, item := range v.Items {
			w.separate(i)
			err = cmp.Or(err, w.writeValue(item))
		}
		w.write("]")
	case v.Kind == document.Map:
		w.writeAt(v, "{")
		for i, field := range v.Fields {
			w.separate(i)
			w.writeString(field.At, field.Key)
			w.write(":")
			err = cmp.Or(err, w.writeValue(field.Value))
		}
		w.write("}")
	default:
		// A policy compares all values as strings, and an account's ID must keep its leading zeros.
		w.writeString(v, v.Text)
	}
	return err
}

func (w *alignedJSON) separate(index int) {
	if index > 0 {
		w.write(",")
	}
}

// parsePolicy parses the policy in a file's text.
func parsePolicy(name string, text []byte, parse func([]byte) (*policy.Document, error)) (policyFile, error) {
	found, err := findPolicy(text)
	if err != nil {
		return policyFile{}, fmt.Errorf("%s: %w", name, err)
	}
	doc, err := parse(found.json)
	if err != nil {
		err = cmp.Or(cli.PolicyFile.Check(name, text), fmt.Errorf("%s: %w", name, err))
	}
	return policyFile{doc: doc, attachment: found.attachment}, err
}
