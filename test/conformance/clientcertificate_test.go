package conformance

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
)

// A backend that accepts only a stage's client certificate serves that stage's clients.
func TestBackendsVerifyClientCertificates(t *testing.T) {
	t.Parallel()
	r, ctx := newReplay(t, strict), t.Context()
	api := r.clients.apigateway
	certificate, err := api.GenerateClientCertificate(ctx, &apigateway.GenerateClientCertificateInput{})
	if err != nil {
		t.Fatal(err)
	}
	b := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "welcome") }))
	known := x509.NewCertPool()
	known.AppendCertsFromPEM([]byte(*certificate.PemEncodedCertificate))
	b.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: known}
	b.Config.ErrorLog = log.New(io.Discard, "", 0) // The backend rejects one request.
	b.StartTLS()
	defer b.Close()

	made, err := api.CreateRestApi(ctx, &apigateway.CreateRestApiInput{Name: aws.String("certified")})
	if err != nil {
		t.Fatal(err)
	}
	id, root := made.Id, made.RootResourceId
	r.newest["restapiid"] = *id
	if _, err := api.PutMethod(ctx, &apigateway.PutMethodInput{RestApiId: id, ResourceId: root, HttpMethod: aws.String("GET"), AuthorizationType: aws.String("NONE")}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.PutIntegration(ctx, &apigateway.PutIntegrationInput{
		RestApiId: id, ResourceId: root, HttpMethod: aws.String("GET"), Type: types.IntegrationTypeHttpProxy, IntegrationHttpMethod: aws.String("GET"), Uri: &b.URL,
		TlsConfig: &types.TlsConfig{InsecureSkipVerification: true},
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.CreateDeployment(ctx, &apigateway.CreateDeploymentInput{RestApiId: id, StageName: aws.String("with")}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.UpdateStage(ctx, &apigateway.UpdateStageInput{RestApiId: id, StageName: aws.String("with"), PatchOperations: []types.PatchOperation{
		{Op: types.OpReplace, Path: aws.String("/clientCertificateId"), Value: certificate.ClientCertificateId},
	}}); err != nil {
		t.Fatal(err)
	}
	if _, err := api.CreateDeployment(ctx, &apigateway.CreateDeploymentInput{RestApiId: id, StageName: aws.String("without")}); err != nil {
		t.Fatal(err)
	}
	// Once the stage that was created last is served, the other stage is served too.
	if got := r.request(t, call{HTTP: "get", URL: "https://x/without"}, ""); got == "welcome" {
		t.Error("the backend admits anybody")
	}
	if got := r.request(t, call{HTTP: "get", URL: "https://x/with"}, ""); got != "welcome" {
		t.Errorf("with the certificate: %v", got)
	}
	tried, err := api.TestInvokeMethod(ctx, &apigateway.TestInvokeMethodInput{RestApiId: id, ResourceId: root, HttpMethod: aws.String("GET"), ClientCertificateId: certificate.ClientCertificateId})
	if err != nil || aws.ToString(tried.Body) != "welcome" {
		t.Errorf("a test invocation: %v, %v", tried, err)
	}
}
