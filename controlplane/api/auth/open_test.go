package auth

import (
	"context"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

const functionKey = "ASIAFUNCTION00000000"

// application adds a function whose role may use only Lambda, and the endpoint vpce-1, whose policy denies everything.
func (w *world) application() {
	policy := &statev1.InlinePolicy{Name: "p", Document: statement("Allow", "lambda:*", "*", "")}
	w.put(state.NewRecord(identity.NamedKey(statev1.Type_TYPE_ROLE, account, "f"), &statev1.Role{
		Name: "f", Path: "/", Permissions: &statev1.Permissions{Inline: []*statev1.InlinePolicy{policy}},
	}))
	w.put(state.NewRecord(identity.SessionKey(functionKey), &statev1.Session{
		Account: account, Role: "f", ExpiresAt: now.Unix() + 1, BegunBy: "arn:aws:lambda:eu-west-1:" + account + ":function:f",
	}))
	w.regional(statev1.Type_TYPE_VPC_ENDPOINT, "vpce-1", &statev1.VpcEndpoint{
		Policy: `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}`,
	})
}

// The policies of an application apply even without authentication. There, only strict mode turns their warnings into denials.
func TestPoliciesOfApplications(t *testing.T) {
	type outcome struct{ isDenied, isRecorded bool }
	var (
		passes      = outcome{}
		warns       = outcome{isRecorded: true}
		fails       = outcome{isDenied: true}
		failsLoudly = outcome{isDenied: true, isRecorded: true}
	)
	w := newWorld(t)
	w.user(statement("Allow", "lambda:*", "*", ""))
	w.application()
	user := came(t, envelope.AccessKey, "AKIADEV")
	function := came(t, envelope.AccessKey, functionKey)
	inVPC := envelope.WithOrigin(user, &statev1.CallOrigin{Address: "10.0.0.5", Endpoint: "vpce-1"})
	foreignRole := &lambdav1.CreateFunctionRequest{Role: new("arn:aws:iam::444455556666:role/r")}
	for _, tt := range []struct {
		name string
		ctx  context.Context
		req  proto.Message
		// want is for the modes open, open and strict, authenticated, and authenticated and strict.
		want [4]outcome
	}{
		{"a user without the permission", user, &s3v1.ListBucketsRequest{}, [4]outcome{warns, fails, fails, fails}},
		{"a function with the permission", function, &lambdav1.ListFunctionsRequest{}, [4]outcome{}},
		{"a function without it", function, &ec2v1.DescribeVpcsRequest{}, [4]outcome{warns, failsLoudly, failsLoudly, failsLoudly}},
		{"a role needs no MFA for IAM", function, &iamv1.ListRolesRequest{}, [4]outcome{warns, failsLoudly, failsLoudly, failsLoudly}},
		{"a function passes a foreign role", function, foreignRole, [4]outcome{warns, failsLoudly, fails, fails}},
		{"Postern's own operation", function, &adminv1.GetSettingsRequest{}, [4]outcome{passes, passes, failsLoudly, failsLoudly}},
		{"an endpoint's policy", inVPC, &lambdav1.ListFunctionsRequest{}, [4]outcome{warns, fails, warns, fails}},
		{"AssumeRole through that endpoint", inVPC, &stsv1.AssumeRoleRequest{}, [4]outcome{warns, fails, warns, fails}},
		{"an endpoint grants nothing", inVPC, &ec2v1.DescribeVpcsRequest{}, [4]outcome{warns, fails, fails, fails}},
	} {
		for i, mode := range []struct{ open, strict bool }{{true, false}, {true, true}, {false, false}, {false, true}} {
			w.put(state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: mode.strict}))
			var got outcome
			g := w.guard()
			g.cfg.Open = mode.open
			g.cfg.RecordCall = func(*statev1.ObservedCall) { got.isRecorded = true }
			if got.isDenied = !isAuthorized(tt.ctx, t, g, tt.req); got != tt.want[i] {
				t.Errorf("%s, %+v: got %+v, want %+v", tt.name, mode, got, tt.want[i])
			}
		}
	}
}

func TestFunctionIsRecognizedByLaggingNode(t *testing.T) {
	w := newWorld(t)
	w.application()
	g := w.guard()
	g.cfg.Latest = state.New().View
	for key, want := range map[string]bool{functionKey: true, "ASIAUNKNOWN": false, "test": false} {
		if call, err := g.RestrictedCall(t.Context(), key, account); err != nil || (call != nil) != want {
			t.Errorf("%s: got %v, %v; want a function: %t", key, call, err, want)
		}
		if call, _ := g.RestrictedCall(envelope.WithOrigin(t.Context(), &statev1.CallOrigin{}), key, account); call == nil {
			t.Errorf("%s: a call from a function's network was not recognized", key)
		}
	}
	for consistency, want := range map[string]string{"": account, "stale": ""} {
		ctx := g.identify(came(t, envelope.AccessKey, functionKey, envelope.Consistency, consistency))
		if got := envelope.Get(ctx, envelope.Account); got != want {
			t.Errorf("with the consistency %q, the account is %q, want %q", consistency, got, want)
		}
	}
}

func TestFunctionURLNeedsBothActions(t *testing.T) {
	invoke := statement("Allow", "lambda:InvokeFunction", "*", `{"Bool":{"lambda:InvokedViaFunctionUrl":"true"}}`)
	w := newWorld(t)
	ctx := envelope.ForFunctionURL(came(t, envelope.AccessKey, "AKIADEV"))
	for action, want := range map[string]bool{"lambda:InvokeFunctionUrl": true, "lambda:GetFunction": false} {
		w.user(invoke, statement("Allow", action, "*", ""))
		if got := isAuthorized(ctx, t, w.guard(), &lambdav1.InvokeRequest{FunctionName: new("f")}); got != want {
			t.Errorf("with %s, authorized = %t, want %t", action, got, want)
		}
	}
}

func TestBucketPolicyWithoutAuthentication(t *testing.T) {
	w := newWorld(t)
	policy := `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::b/*"}}`
	bucket := &s3v1.Bucket{Name: "b", Account: envelope.DefaultAccount, Settings: map[string]string{"BucketPolicy": policy}}
	w.put(state.NewRecord(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: "b"}, bucket))
	w.put(state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: true}))
	g := w.guard()
	g.cfg.Open = true
	for _, tt := range []struct {
		name, key, source string
		want              bool
	}{
		{"a client", "", "127.0.0.1:5000", false},
		{"a stack, for its caller", "test", "", false},
		{"the cluster itself", "", "", true},
	} {
		ctx := came(t, envelope.AccessKey, tt.key, envelope.Source, tt.source)
		if got := isAuthorized(ctx, t, g, &s3v1.GetObjectRequest{Bucket: "b", Key: "k"}); got != tt.want {
			t.Errorf("%s: authorized = %t, want %t", tt.name, got, tt.want)
		}
	}
}
