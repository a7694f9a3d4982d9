package console

import (
	"maps"
	"net/url"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// functionField is the name of a hidden field. Its value is the name of another field, in which the user
// may type a function's name or ARN instead of the integration URI that the API requires.
const functionField = "_function"

// transferModeField is the name of a hidden field. Its value is the name of the field with the response transfer mode,
// on which a function's URI depends.
const transferModeField = "_transfer_mode"

// withFunctionURI returns the values of a form, with the function in its functionField replaced by the
// function's integration URI.
func withFunctionURI(values url.Values, as user) (url.Values, error) {
	name := values.Get(functionField)
	backend := strings.TrimSpace(values.Get(name))
	if backend == "" {
		return values, nil
	}
	if !strings.Contains(backend, "/") && !functionName().MatchString(stageVariable().ReplaceAllString(backend, "0")) {
		return nil, apierr.BadRequest("%.200q is neither a function's name, such as orders, nor its ARN, such as %s",
			backend, partition.ARN("lambda", as.Region, as.Account, "function:orders"))
	}
	values = maps.Clone(values)
	operation := lambda.Invoke
	if values.Get(values.Get(transferModeField)) == "STREAM" {
		operation = lambda.InvokeWithResponseStream
	}
	values.Set(name, integrationURI(values.Get(name), operation, as))
	return values, nil
}

var (
	// functionName matches the name or the ARN of a function, with an optional qualifier.
	functionName  = pattern.Lazy(`^(arn:[a-z-]+:lambda:[a-z0-9-]+:[0-9]+:function:)?[\w.-]+(:[\w$.-]+)?$`)
	stageVariable = pattern.Lazy(`\$\{stageVariables\.[^}]+\}`)
)

// integrationURI returns the integration URI for a function's name or ARN. It returns a URL or an
// integration URI unchanged.
func integrationURI(backend string, operation lambda.Operation, as user) string {
	backend = strings.TrimSpace(backend)
	if backend == "" || strings.Contains(backend, "/") {
		return backend
	}
	if !strings.HasPrefix(backend, "arn:") {
		backend = partition.ARN("lambda", as.Region, as.Account, "function:"+backend)
	}
	return partition.ARN("apigateway", as.Region, "lambda", "path"+operation.Path(backend))
}

// shortBackend returns the shortest text that integrationURI turns into uri.
func shortBackend(uri string, as user) string {
	if arn, operation, ok := lambda.ParseURI(uri); ok {
		for _, text := range []string{functionRef(uri).Label, arn} {
			if integrationURI(text, operation, as) == uri {
				return text
			}
		}
	}
	return uri
}

// backendRef refers to the function, URL or AWS service that an integration calls.
func backendRef(in *apigatewayv1.Integration, as user) ref {
	arn, ok := lambda.ARNOf(in.GetUri())
	if !ok {
		return ref{ID: in.GetUri()}
	}
	if shortBackend(in.GetUri(), as) == arn {
		// The function belongs to another account or region, so it has no page here.
		return ref{ID: arn}
	}
	return functionRef(in.GetUri())
}

// functionSuggestions returns names of functions for a text input. It returns none if the functions cannot
// be listed, because the user can still type a name.
func (v *visit) functionSuggestions() []option {
	functions, err := v.deployedFunctions()
	if err != nil {
		return nil
	}
	var names []string
	for _, f := range functions {
		names = append(names, f.GetFunctionName())
	}
	return options(names...)
}
