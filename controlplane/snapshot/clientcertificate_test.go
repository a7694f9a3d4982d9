package snapshot

import (
	"encoding/pem"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A stage and its canary include the client certificate and key for calls to backends.
func TestStagesHaveTheirClientCertificates(t *testing.T) {
	f := newFeed(t)
	f.builder = NewBuilder(Config{Keyring: testKeyring()})
	f.update()
	f.apply(puts(
		&statev1.Record{Key: key(statev1.Type_TYPE_REST_API, "a"), Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{Id: new("a")}}},
		&statev1.Record{Key: key(statev1.Type_TYPE_DEPLOYMENT, "a/d"), Value: &statev1.Record_Deployment{Deployment: &statev1.Deployment{}}},
		&statev1.Record{Key: key(statev1.Type_TYPE_CLIENT_CERTIFICATE, "c"), Value: &statev1.Record_ClientCertificate{ClientCertificate: &statev1.ClientCertificate{
			Certificate: &apigatewayv1.ClientCertificate{PemEncodedCertificate: new(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("shown")})))},
			PrivateKey:  identity.ClientKey.Seal(testKeyring(), account, region, "c", "secret"),
		}}},
		&statev1.Record{Key: key(statev1.Type_TYPE_STAGE, "a/prod"), Value: &statev1.Record_Stage{Stage: &apigatewayv1.Stage{
			StageName: new("prod"), DeploymentId: new("d"), ClientCertificateId: new("c"), CanarySettings: &apigatewayv1.CanarySettings{DeploymentId: new("d")},
		}}},
	))
	f.update()
	stage := &edgev1.Stage{}
	if err := proto.Unmarshal(f.have["api/a/stage/prod"].Body, stage); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*edgev1.Stage{stage, stage.GetCanary().GetStage()} {
		if got := m.GetClientCertificate(); string(got.GetCertificate()) != "shown" || string(got.GetPrivateKey()) != "secret" {
			t.Errorf("the stage has %v", got)
		}
	}
}
