package cloudformation_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/controlplane/envelope"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

// The functions behind custom resources and wait conditions have no credentials. They respond to a stack
// through a secret URL, which works until the operation ends, even if signatures are checked.
func TestStacksGetAnswers(t *testing.T) {
	keys := make(chan aws.Credentials, 1)
	node := startTrio(t, func(cfg *controlplane.Config) {
		cfg.Auth = controlplane.AuthSigV4
		cfg.RootKey = func(_, id, secret string) { keys <- aws.Credentials{AccessKeyID: id, SecretAccessKey: secret} }
	}).nodes[1]
	put := func(method, to, body string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, to, strings.NewReader(body))
		if err != nil {
			t.Error(err)
			return 0
		}
		r.Header.Set("Content-Type", "")
		status, _ := send(t, r)
		return status
	}
	var handle string
	function := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var event struct {
			RequestType, ResponseURL string
			ResourceProperties       struct{ Handle string }
		}
		body, _ := io.ReadAll(r.Body)
		if err := json.Unmarshal(body, &event); err != nil {
			t.Errorf("decoding the event %s failed: %v", body, err)
		}
		answer := `{"Status": "SUCCESS", "PhysicalResourceId": "thing", "Data": {"Greeting": "hello"}}`
		other := event.ResponseURL[:len(event.ResponseURL)-1] + map[bool]string{true: "1", false: "0"}[strings.HasSuffix(event.ResponseURL, "0")]
		if event.RequestType == "Create" {
			handle = event.ResourceProperties.Handle
			for i := range 2 {
				if status := put("PUT", handle, fmt.Sprintf(`{"Status": "SUCCESS", "UniqueId": "%d", "Data": "done"}`, i)); status != 200 {
					t.Errorf("a signal gets %d", status)
				}
			}
		}
		for _, one := range []struct {
			method, to string
			want       int
		}{{"PUT", other, 403}, {"GET", event.ResponseURL, 403}, {"PUT", event.ResponseURL, 200}, {"PUT", event.ResponseURL, 403}, {"PUT", node.URL() + "/bucket/key", 403}} {
			if got := put(one.method, one.to, answer); got != one.want {
				t.Errorf("%s %s: %d, want %d", one.method, one.to, got, one.want)
			}
		}
	}))
	defer function.Close()
	ctx := within(t, time.Minute)
	if _, err := adminv1.NewAdminClient(node.Conn()).UpdateSettings(ctx, &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Functions: map[string]string{"make": function.URL}}}); err != nil {
		t.Fatal(err)
	}
	template := `
Resources:
  Handle: {Type: AWS::CloudFormation::WaitConditionHandle}
  Thing: {Type: Custom::Thing, Properties: {ServiceToken: !Sub "arn:aws:lambda:${AWS::Region}:${AWS::AccountId}:function:make", Handle: !Ref Handle}}
  Await: {Type: AWS::CloudFormation::WaitCondition, Properties: {Handle: !Ref Handle, Count: 2, Timeout: "30"}}
Outputs:
  Said: {Value: !Sub "${Thing} ${Thing.Greeting} ${Await.Data}"}
`
	client, name := cfnv1.NewCloudFormationClient(node.Conn()), new("things")
	asRoot := metadata.AppendToOutgoingContext(ctx, envelope.Account, envelope.DefaultAccount, envelope.AccessKey, (<-keys).AccessKeyID)
	if _, err := client.CreateStack(asRoot, &cfnv1.CreateStackRequest{StackName: name, TemplateBody: &template}); err != nil {
		t.Fatal(err)
	}
	status := stackStatus(t, node.Conn(), "things")
	answer, err := client.DescribeStacks(ctx, &cfnv1.DescribeStacksRequest{StackName: name})
	if err != nil {
		t.Fatal(err)
	}
	stack := answer.GetStacks()[0]
	if want := `thing hello {"0":"done","1":"done"}`; status != "CREATE_COMPLETE" || stack.GetOutputs()[0].GetOutputValue() != want {
		t.Errorf("%s (%s) with %v", status, stack.GetStackStatusReason(), stack.GetOutputs())
	}
	if got := put("PUT", handle, `{"Status": "SUCCESS"}`); got != 403 {
		t.Errorf("a signal after the operation gets %d", got)
	}
	if _, err := client.DeleteStack(asRoot, &cfnv1.DeleteStackRequest{StackName: name}); err != nil {
		t.Fatal(err)
	}
	if status := stackStatus(t, node.Conn(), stack.GetStackId()); status != "DELETE_COMPLETE" {
		t.Errorf("after the deletion: %s", status)
	}
}

// A response that AWS would reject fails its resource, and so does a missing response.
func TestCustomResourceAnswersAreChecked(t *testing.T) {
	s := stacksOn(t, startNode(t))
	function := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var event struct {
			ResponseURL        string
			ResourceProperties struct{ Answer string }
		}
		err := json.NewDecoder(r.Body).Decode(&event)
		if answer := event.ResourceProperties.Answer; answer != "" {
			if r, err = http.NewRequestWithContext(t.Context(), http.MethodPut, event.ResponseURL, strings.NewReader(answer)); err == nil {
				send(t, r)
			}
		}
		if err != nil {
			t.Error(err)
		}
	}))
	defer function.Close()
	s.must(adminv1.NewAdminClient(s.node.Conn()).UpdateSettings(t.Context(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Functions: map[string]string{"make": function.URL, "other": function.URL}}}))
	template := func(function, answer string) string {
		return fmt.Sprintf("Resources: {It: {Type: Custom::It, DeletionPolicy: Retain, Properties: {ServiceToken: %s, ServiceTimeout: 1, Answer: '%s'}}}", function, answer)
	}
	const good = `{"Status": "SUCCESS", "PhysicalResourceId": "it"}`
	for i, c := range [][2]string{
		{"", "did not receive a response from your Custom Resource"},
		{"done", `Invalid Response object: "done"`},
		{`{"Status": "FAILURE"}`, "'FAILURE' is not a valid ResponseStatus"},
		{`{"Status": "SUCCESS"}`, "Invalid PhysicalResourceId"},
		{`{"Status": "FAILED", "Reason": "no luck"}`, "Message returned: no luck (RequestId: "},
		{good + strings.Repeat(" ", 4096), "Response object is too long."},
	} {
		name := fmt.Sprint("s", i)
		if s.deploy(name, template("make", c[0]), "ROLLBACK_COMPLETE"); !strings.Contains(s.reasons(name), c[1]) {
			t.Errorf("%.50s: the stack rolled back for other reasons than expected: %s", c[0], s.reasons(name))
		}
	}
	s.deploy("shop", template("make", good), "CREATE_COMPLETE")
	if s.deploy("shop", template("other", good), "UPDATE_ROLLBACK_COMPLETE"); !strings.Contains(s.reasons("shop"), "Modifying service token is not allowed.") {
		t.Error(s.reasons("shop"))
	}
}
