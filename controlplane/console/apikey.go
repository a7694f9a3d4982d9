package console

import (
	"cmp"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// apiKey shows the value of one API key. The page that lists all keys omits their values, because people
// open it on shared screens.
func (v *visit) apiKey() error {
	key, err := v.gateway.GetApiKey(v.ctx, &apigatewayv1.GetApiKeyRequest{ApiKey: v.r.PathValue("key"), IncludeValue: new(true)})
	if err != nil {
		return err
	}
	return v.show("apikey", frame{Crumbs: []ref{{Label: "API keys", URL: Prefix + "api-keys"}}, Title: "API key " + cmp.Or(key.GetName(), key.GetId()), Data: key})
}
