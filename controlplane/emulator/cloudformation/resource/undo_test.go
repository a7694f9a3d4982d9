package resource

import (
	"context"
	"path"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
)

// recorder is a service that records the names of its calls and rejects the calls with a given name.
type recorder struct {
	grpc.ClientConnInterface
	refuses string
	calls   []string
}

func (r *recorder) Invoke(_ context.Context, method string, _, _ any, _ ...grpc.CallOption) error {
	if r.calls = append(r.calls, path.Base(method)); path.Base(method) == r.refuses {
		return apierr.BadRequest("refused")
	}
	return nil
}

// A new leader retries a step without repeating the calls that succeeded. An interrupted step must
// therefore not undo those calls, although a failed step does.
func TestStepThatIsTakenAgain(t *testing.T) {
	for want, lost := range map[string]error{
		"CreateRole": apierr.New(apierr.KindUnavailable, "", "no leader"),
		"CreateRole AttachRolePolicy PutRolePolicy DetachRolePolicy DeleteRolePolicy DeleteRole": nil,
	} {
		conn := &recorder{refuses: "PutRolePolicy"}
		client := &Client{Config: service.Config{}.WithDefaults(), Conn: conn}
		operation := Operation{Remember: func(*Undo, bool) ([]byte, error) { return nil, lost }}
		err := client.Step(envelope.As(t.Context(), nil), operation, "AWS::IAM::Role", "Role").Create(values{
			"RoleName": "worker", "AssumeRolePolicyDocument": "{}", "ManagedPolicyArns": []any{"arn"}, "Policies": []any{values{"PolicyName": "it", "PolicyDocument": "{}"}},
		})
		if got := strings.ReplaceAll(strings.Join(conn.calls, " "), " UpdateAssumeRolePolicy", ""); err == nil || got != want {
			t.Errorf("%v: got %s, want %s", err, got, want)
		}
	}
}
