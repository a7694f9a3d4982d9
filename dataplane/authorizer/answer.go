package authorizer

import (
	"errors"
	"fmt"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/issuer"
	"github.com/posternhq/postern/internal/aws/lambda"
)

// Answer is the result of an authorizer: a function's response about a caller, or the claims of a verified
// token.
type Answer struct {
	// Policy decides what the caller may invoke. It is nil for a verified token.
	Policy *policy.Program
	// Document is the policy as the function wrote it.
	Document string
	// Token is the token that a user pool authorizer or a JWT authorizer has verified.
	Token *issuer.Token
	// Context has the values of $context.authorizer, principalId among them.
	Context map[string]string
	// nulls lists the members of the function's context whose value is null. Only events contain them.
	nulls []string
	// UsageIdentifier is the API key that the authorizer returned. It is used if the API's key source is
	// AUTHORIZER.
	UsageIdentifier string
}

// ErrUnauthorized means that the authorizer did not accept the caller's identity.
var ErrUnauthorized = errors.New("the authorizer refused the caller")

// unauthorized is the error message with which a Lambda authorizer rejects a caller.
const unauthorized = "Unauthorized"

// Parse parses a function's response. An error other than ErrUnauthorized means that the authorizer is
// broken.
func Parse(a lambda.Answer) (*Answer, error) {
	if a.Failed {
		if a.Message == unauthorized {
			return nil, ErrUnauthorized
		}
		return nil, fmt.Errorf("the authorizer's function failed: %s", a.Message)
	}
	members, err := a.Members()
	if err != nil {
		return nil, fmt.Errorf("the authorizer's answer: %w", err)
	}
	var principal *string
	answer := &Answer{Context: map[string]string{}}
	for _, m := range members {
		text, ok := m.Text()
		if m.Kind() == "null" {
			continue
		}
		switch m.Name {
		case "principalId":
			principal = &text
		case "usageIdentifierKey":
			answer.UsageIdentifier = text
		case "policyDocument":
			answer.Document, ok = string(m.Value), true
		case "context":
			if err := answer.readContext(m.Value); err != nil {
				return nil, err
			}
			ok = true
		default:
			continue
		}
		if !ok {
			return nil, fmt.Errorf("the authorizer's %s must be a string, not of the type %s", m.Name, m.Kind())
		}
	}
	if principal == nil {
		return nil, errors.New("the authorizer's answer has no principalId")
	}
	if answer.Document == "" {
		return nil, errors.New("the authorizer's answer has no policyDocument")
	}
	answer.Context["principalId"] = *principal
	doc, err := policy.ParseAnswer([]byte(answer.Document))
	if err != nil {
		return nil, fmt.Errorf("the authorizer's policyDocument: %w", err)
	}
	if answer.Policy, err = policy.CompileIdentity(doc); err != nil {
		return nil, fmt.Errorf("the authorizer's policyDocument: %w", err)
	}
	return answer, nil
}

func (a *Answer) readContext(object []byte) error {
	members, err := lambda.Members(object)
	if err != nil {
		return fmt.Errorf("the authorizer's context: %w", err)
	}
	for _, m := range members {
		text, ok := m.Text()
		switch {
		case ok:
			a.Context[m.Name] = text
		case m.Kind() == "null":
			a.nulls = append(a.nulls, m.Name)
		default:
			return fmt.Errorf("the authorizer's context: %q must be a string, a number or a boolean", m.Name)
		}
	}
	return nil
}
