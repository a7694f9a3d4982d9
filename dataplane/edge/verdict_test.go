package edge

import (
	"slices"
	"testing"
)

// responseTypes are the types of gateway responses that an API can define.
var responseTypes = []string{
	"ACCESS_DENIED", "API_CONFIGURATION_ERROR", "AUTHORIZER_CONFIGURATION_ERROR", "AUTHORIZER_FAILURE", "BAD_REQUEST_BODY",
	"BAD_REQUEST_PARAMETERS", "DEFAULT_4XX", "DEFAULT_5XX", "EXPIRED_TOKEN", "INTEGRATION_FAILURE", "INTEGRATION_TIMEOUT",
	"INVALID_API_KEY", "INVALID_SIGNATURE", "MISSING_AUTHENTICATION_TOKEN", "QUOTA_EXCEEDED", "REQUEST_TOO_LARGE",
	"RESOURCE_NOT_FOUND", "THROTTLED", "UNAUTHORIZED", "UNSUPPORTED_MEDIA_TYPE", "WAF_FILTERED",
}

func TestEveryVerdictHasItsRow(t *testing.T) {
	for v := allowed + 1; v < numVerdicts; v++ {
		r := refusals[v]
		if r.status < 400 && v != reservedPath || r.status > 599 || r.result == "" || r.reason == "" {
			t.Errorf("verdict %d: %+v", v, r)
		}
		if r.kind != "" && !slices.Contains(responseTypes, r.kind) {
			t.Errorf("%s: there is no response type %s", r.reason, r.kind)
		}
	}
}
