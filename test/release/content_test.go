package release

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
)

// backupName is the file name of the backup that a release saved from its data directory.
const backupName = "backup.snapshot"

const (
	handlerCode = "def handler(event, context): return 42"
	layerCode   = "answer = 42"
	stack       = `
Parameters:
  Token: {Type: String, NoEcho: true, Default: released-token}
Resources:
  Token1: {Type: AWS::SSM::Parameter, Properties: {Name: token, Type: String, Value: !Ref Token}}
  Handler:
    Type: AWS::Lambda::Function
    Properties:
      FunctionName: stacked
      Runtime: python3.12
      Handler: index.handler
      Role: arn:aws:iam::123456789012:role/caller
      Code: {ZipFile: "` + handlerCode + `"}
      Environment: {Variables: {TOKEN: !Ref Token}}
Outputs:
  Function: {Value: !GetAtt Handler.Arn}
`
)

// storeContent creates objects, a function with a layer, and a stack with another function. It
// returns the objects.
func storeContent(ctx context.Context, t *testing.T, node *processes.Process) map[string]string {
	objects := map[string]string{"/assets/a": "hello", "/assets/folder/b": "world"}
	s3(ctx, t, node, http.MethodPut, "/assets", "")
	for path, content := range objects {
		s3(ctx, t, node, http.MethodPut, path, content)
	}
	conn, err := node.Conn()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	lambda := lambdav1.NewLambdaClient(conn)
	layer, err := lambda.PublishLayerVersion(ctx, &lambdav1.PublishLayerVersionRequest{
		LayerName: new("shared"),
		Content:   &lambdav1.LayerVersionContentInput{ZipFile: zipped(t, layerCode)},
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = lambda.CreateFunction(ctx, &lambdav1.CreateFunctionRequest{
		FunctionName: new("layered"),
		Runtime:      new("python3.12"),
		Handler:      new("index.handler"),
		Role:         new("arn:aws:iam::123456789012:role/caller"),
		Code:         &lambdav1.FunctionCode{ZipFile: zipped(t, handlerCode)},
		Layers:       []string{layer.GetLayerVersionArn()},
	})
	if err != nil {
		t.Fatal(err)
	}
	stacks := cloudformationv1.NewCloudFormationClient(conn)
	if _, err := stacks.CreateStack(ctx, &cloudformationv1.CreateStackRequest{StackName: new("shop"), TemplateBody: new(stack)}); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the stack is complete", func() bool {
		found, err := stacks.DescribeStacks(ctx, &cloudformationv1.DescribeStacksRequest{StackName: new("shop")})
		return err == nil && found.GetStacks()[0].GetStackStatus() == "CREATE_COMPLETE"
	})
	return objects
}

// checkContent checks that a node serves the content that storeContent has stored.
func checkContent(ctx context.Context, t *testing.T, node *processes.Process, objects map[string]string) {
	t.Helper()
	for path, want := range objects {
		if got := s3(ctx, t, node, http.MethodGet, path, ""); got != want {
			t.Errorf("%s contains %q, want %q", path, got, want)
		}
	}
	conn, err := node.Conn()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for name, layers := range map[string]int{"layered": 1, "stacked": 0} {
		f, err := lambdav1.NewLambdaClient(conn).GetFunction(ctx, &lambdav1.GetFunctionRequest{FunctionName: &name, WithCode: true})
		if err != nil || len(f.GetCode().GetLayers()) != layers {
			t.Fatalf("function %s: %v, %v", name, f, err)
		}
		if got := unzipped(t, f.GetCode().GetZipFile()); got != handlerCode {
			t.Errorf("function %s has the code %q", name, got)
		}
		for _, layer := range f.GetCode().GetLayers() {
			if got := unzipped(t, layer); got != layerCode {
				t.Errorf("the layer of %s has the code %q", name, got)
			}
		}
	}
}

// checkBackup restores a release's backup, which takes its content from the old data directory. It then saves backups
// with this version, offline and online, and restores them without the old nodes' data.
func checkBackup(t *testing.T, binary, release string) {
	old := filepath.Join(t.TempDir(), "data")
	unpack(t, filepath.Join(release, "data.tar.gz"), old)
	was := readStored(t, filepath.Join(release, "data.json"), old)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	snapshot := func(args ...string) {
		t.Helper()
		run(t, ".", binary, append([]string{"admin", "snapshot"}, args...)...)
	}
	// start starts a node from a backup and checks it.
	start := func(backup, keys string) *processes.Process {
		t.Helper()
		dir := t.TempDir()
		snapshot("restore", backup, "--data", filepath.Join(dir, "data"), "--keys", keys)
		node := oneOfEach(t, clusters.Config{Binary: binary, Dir: dir}).Nodes[0]
		if err := clusters.StartAll(ctx, node); err != nil {
			t.Fatal(err)
		}
		checkNode(ctx, t, node, was)
		if was.Records != nil {
			checkRecords(t, binary, node, release)
		}
		return node
	}
	online := filepath.Join(t.TempDir(), "online")
	offline := filepath.Join(t.TempDir(), "offline")
	snapshot("save", online, "--api", "http://"+start(filepath.Join(release, backupName), old).API)
	snapshot("save", offline, "--data", old)
	if err := os.RemoveAll(filepath.Join(old, "nodes")); err != nil {
		t.Fatal(err)
	}
	start(online, old)
	start(offline, old)
}

// s3 sends a request to a node without authentication, and returns the body of a successful response.
func s3(ctx context.Context, t *testing.T, node *processes.Process, method, path, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, method, "http://"+node.API+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=test/20260101/us-west-2/s3/aws4_request, SignedHeaders=host, Signature=0")
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s %s, %v", method, path, response.Status, text, err)
	}
	return string(text)
}

// zipped returns an archive whose only file, index.py, contains the code.
func zipped(t *testing.T, code string) []byte {
	t.Helper()
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	file, err := w.Create("index.py")
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(file, code)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return archive.Bytes()
}

func unzipped(t *testing.T, archive []byte) string {
	t.Helper()
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	code, err := fs.ReadFile(files, "index.py")
	if err != nil {
		t.Fatal(err)
	}
	return string(code)
}
