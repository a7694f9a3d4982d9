package clients

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	"github.com/posternhq/postern/test/optional"
)

// deployFunction deploys the handler in a file of testdata, with a role that has the function's name.
func (l *lab) deployFunction(t *testing.T, name, runtime, file string, variables map[string]string) {
	t.Helper()
	source, err := os.ReadFile(filepath.Join("testdata", file))
	must(t, err)
	var archive bytes.Buffer
	files := zip.NewWriter(&archive)
	w, err := files.Create("index" + filepath.Ext(file))
	must(t, err)
	_, err = w.Write(source)
	must(t, err)
	must(t, files.Close())
	conn := l.conn(t)
	role, err := iamv1.NewIAMClient(conn).CreateRole(t.Context(), &iamv1.CreateRoleRequest{
		RoleName: &name,
		AssumeRolePolicyDocument: new(`{"Version":"2012-10-17","Statement":[` +
			`{"Effect":"Allow","Principal":{"Service":"lambda.amazonaws.com"},"Action":"sts:AssumeRole"}]}`),
	})
	must(t, err)
	_, err = lambdav1.NewLambdaClient(conn).CreateFunction(t.Context(), &lambdav1.CreateFunctionRequest{
		FunctionName: &name,
		Runtime:      &runtime,
		Handler:      new("index.handler"),
		Role:         role.GetRole().Arn,
		Timeout:      new(int32(patience.Seconds())),
		Code:         &lambdav1.FunctionCode{ZipFile: archive.Bytes()},
		Environment:  &lambdav1.Environment{Variables: variables},
	})
	must(t, err)
}

// invoke calls a function that must succeed.
func (l *lab) invoke(t *testing.T, name string, event, result any) {
	t.Helper()
	payload, err := json.Marshal(event)
	must(t, err)
	response, err := lambdav1.NewLambdaClient(l.conn(t)).Invoke(t.Context(), &lambdav1.InvokeRequest{FunctionName: &name, Payload: payload})
	must(t, err)
	if response.FunctionError != nil {
		t.Fatalf("%s failed: %s", name, response.GetPayload())
	}
	must(t, json.Unmarshal(response.GetPayload(), result))
}

// TestFunctionsStayInside runs functions whose SDKs call the host names of AWS.
func TestFunctionsStayInside(t *testing.T) {
	needNamespace(t)
	modules, err := filepath.Abs(filepath.Join("..", "conformance", "clients", "node_modules"))
	must(t, err)
	each(t, func(t *testing.T, l *lab) {
		if l.user.id != 0 {
			t.Skip("the SDKs are installed only for the user of the tests")
		}
		for _, test := range []struct {
			name, runtime, file string
			probe               []string
		}{
			{"boto3", "python3.12", "identity.py", []string{"python3", "-c", "import boto3"}},
			{"javascript-v2", "nodejs22.x", "identity.js", []string{"node", "-e", "require.resolve('" + modules + "/aws-sdk')"}},
		} {
			t.Run(test.name, func(t *testing.T) {
				optional.Capability(t, "the SDK "+test.name, ".", test.probe[0], test.probe[1:]...)
				l.deployFunction(t, test.name, test.runtime, test.file, map[string]string{"NODE_PATH": modules})
				var got struct {
					ARN, Missing string
					Env          map[string]string
				}
				l.invoke(t, test.name, struct{}{}, &got)
				if want := "arn:aws:sts::123456789012:assumed-role/" + test.name + "/" + test.name; got.ARN != want {
					t.Errorf("the function is %s, want %s", got.ARN, want)
				}
				if !strings.Contains(got.Missing, "Postern does not implement ListTables") {
					t.Errorf("a service that Postern lacks answered %q", got.Missing)
				}
				if home := got.Env["HOME"]; home == "" || home == l.home {
					t.Errorf("HOME is %q, want a directory of the function's own", home)
				}
				for name, value := range got.Env {
					if value == shellSecret || value == "test" {
						t.Errorf("the function has the shell's %s", name)
					}
				}
			})
		}
	})
}
