package role

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// callIAM sends a signed request to IAM and returns the response's body. The SDK's IAM client takes longer to compile
// than this package's tests take to run, so only the suites under test/ import it.
func callIAM(t *testing.T, config aws.Config, action string, parameters url.Values) []byte {
	t.Helper()
	parameters.Set("Action", action)
	parameters.Set("Version", "2010-05-08")
	form := parameters.Encode()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, *config.BaseEndpoint, strings.NewReader(form))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	key, err := config.Credentials.Retrieve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	hash := sha256.Sum256([]byte(form))
	if err := v4.NewSigner().SignHTTP(t.Context(), key, request, hex.EncodeToString(hash[:]), "iam", "us-east-1", time.Now()); err != nil {
		t.Fatal(err)
	}
	client := config.HTTPClient
	if client == nil {
		client = http.DefaultClient
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatalf("send the request %s: %v", action, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: got status %d, body %s and error %v; want status 200", action, response.StatusCode, body, err)
	}
	return body
}

// createUserWithKey creates an IAM user without permissions, and returns the user's access key.
func createUserWithKey(t *testing.T, config aws.Config, user string) (id, secret string) {
	t.Helper()
	callIAM(t, config, "CreateUser", url.Values{"UserName": {user}})
	var key struct {
		ID     string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
		Secret string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
	}
	if err := xml.Unmarshal(callIAM(t, config, "CreateAccessKey", url.Values{"UserName": {user}}), &key); err != nil {
		t.Fatalf("CreateAccessKey: %v", err)
	}
	return key.ID, key.Secret
}

func putUserPolicy(t *testing.T, config aws.Config, user, document string) {
	t.Helper()
	callIAM(t, config, "PutUserPolicy", url.Values{"UserName": {user}, "PolicyName": {"test"}, "PolicyDocument": {document}})
}
