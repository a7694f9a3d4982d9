package console_test

import (
	"strings"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

func TestAPIKeyValueIsShownOnRequest(t *testing.T) {
	const value = "0123456789abcdefghijABCDEFGHIJ"
	b := open(t)
	key, err := b.gateway.CreateApiKey(t.Context(), &apigatewayv1.CreateApiKeyRequest{Name: new("partner"), Value: new(value)})
	if err != nil {
		t.Fatal(err)
	}
	link := "/console/api-keys/" + key.GetId()
	if list := b.get("/console/api-keys"); strings.Contains(list, value) || !strings.Contains(list, `href="`+link+`"`) {
		t.Errorf("the list must link to the value and not contain it:\n%s", list)
	}
	if page := b.get(link); !strings.Contains(page, value) {
		t.Errorf("the page of the key lacks its value:\n%s", page)
	}
}
