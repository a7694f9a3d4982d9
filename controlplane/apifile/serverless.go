package apifile

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
)

const serverlessFormat = "serverless.yml"

const fromServerless = "pass the output of `serverless print`"

// serverlessStatements returns the statements in a serverless.yml, or in the part of one that is below provider.
func serverlessStatements(root *document.Value) *document.Value {
	provider := cmp.Or(root.Get("provider"), root)
	return cmp.Or(provider.Get("apiGateway").Get("resourcePolicy"), provider.Get("resourcePolicy"))
}

func isServerless(root *document.Value) bool {
	return serverlessStatements(root) != nil || root.Get("service") != nil && root.Get("provider") != nil
}

// serverlessEndpointType returns the API's endpoint type in upper case, or an empty string if the file does not show it.
func serverlessEndpointType(root *document.Value) string {
	provider := cmp.Or(root.Get("provider"), root)
	stated := valueOf(root, provider.Get("endpointType"))
	if stated == "" && root.Get("provider") != nil && provider.Get("apiGateway").Get("restApiId") == nil {
		stated = "EDGE"
	}
	if types := textsOf(root, overriddenProperties(root).Get("EndpointConfiguration").Get("Types")); len(types) == 1 {
		stated = types[0]
	}
	if kindsOfAPIs[strings.ToUpper(stated)] == "" {
		return ""
	}
	return strings.ToUpper(stated)
}

// overriddenProperties returns the properties that a file sets on its generated API under resources, or nil.
func overriddenProperties(root *document.Value) (properties *document.Value) {
	for _, f := range (&serverlessReader{root: root}).resources() {
		if f.Key == "ApiGatewayRestApi" {
			properties = cmp.Or(f.Value.Get("Properties"), properties)
		}
	}
	return properties
}

// findInServerless completes a list of statements as the Serverless Framework does.
func findInServerless(root *document.Value) (Policy, error) {
	statements := serverlessStatements(root)
	if statements == nil {
		return Policy{}, errors.New("this Serverless configuration has no provider.apiGateway.resourcePolicy; " +
			"if its policy is under resources, save that policy as a file of its own, or " + fromAWS + "; " + withoutPolicy)
	}
	w := alignedJSON{line: 1, column: 1, variables: root}
	w.write(`{"Version":"2012-10-17","Statement":`)
	err := w.writeValue(statements)
	w.write("}")
	if variable := serverlessVariable().Find(w.out); variable != nil {
		err = fmt.Errorf("the policy has the variable %s; %s", variable, fromServerless)
	}
	at := Attachment{Kind: kindsOfAPIs[serverlessEndpointType(root)], root: root}
	if root.Get("provider") != nil || root.Get("endpointType") != nil {
		at.describe = func() description { return describeServerless(root) }
	}
	return Policy{JSON: w.out, Attachment: at}, err
}
