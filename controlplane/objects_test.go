package controlplane

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/envelope"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	"github.com/posternhq/postern/test/poll"
)

// s3Client signs requests to Amazon S3 as the SDKs do.
type s3Client struct {
	t           *testing.T
	credentials aws.Credentials
}

func signer() *v4.Signer {
	return v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
}

// do sends a request and returns the status and the body of the response.
func (c s3Client) do(node *Server, method, path string, body []byte, headers ...string) (int, string) {
	c.t.Helper()
	return send(c.t, c.signedRequest(node, method, path, body, headers...))
}

func (c s3Client) signedRequest(node *Server, method, path string, body []byte, headers ...string) *http.Request {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, node.URL()+path, bytes.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	sum := sha256.Sum256(body)
	r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if err := signer().SignHTTP(c.t.Context(), c.credentials, r, r.Header.Get("X-Amz-Content-Sha256"), "s3", "us-west-2", time.Now()); err != nil {
		c.t.Fatal(err)
	}
	return r
}

func send(t *testing.T, r *http.Request) (int, string) {
	t.Helper()
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

// An object can be read at every node, even at a node that has lost the content, but only by the object's
// owner.
func TestObjects(t *testing.T) {
	t.Parallel()
	keys := make(chan aws.Credentials, 1)
	c := startTrio(t, func(cfg *Config) {
		cfg.Auth = AuthSigV4
		cfg.RootKey = func(_, id, secret string) { keys <- aws.Credentials{AccessKeyID: id, SecretAccessKey: secret} }
	})
	key := <-keys
	s3 := s3Client{t, key}
	want := func(wanted int) func(int, string) string {
		return func(status int, text string) string {
			t.Helper()
			if status != wanted {
				t.Fatalf("%d %s, want %d", status, text, wanted)
			}
			return text
		}
	}
	first, second := c.nodes[0], c.nodes[1]
	want(200)(s3.do(first, "PUT", "/code", nil))
	content := make([]byte, 3<<20)
	_, _ = rand.Read(content)
	want(200)(s3.do(first, "PUT", "/code/a%20b/%C3%BC+%2B.zip", content))
	// The upload needs only a majority, so the second node may still be writing its copy.
	poll.Until(t, "the second node has lost its content", func() bool {
		return os.RemoveAll(filepath.Join(second.cfg.Dir, "objects")) == nil
	})
	if got := want(200)(s3.do(second, "GET", "/code/a%20b/%C3%BC+%2B.zip", nil)); got != string(content) {
		t.Errorf("%d bytes came back, not those that were sent", len(got))
	}

	// A presigned URL needs no headers.
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, second.URL()+"/code/a%20b/%C3%BC+%2B.zip?X-Amz-Expires=60", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	url, _, err := signer().PresignHTTP(t.Context(), key, r, "UNSIGNED-PAYLOAD", "s3", "us-west-2", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for from, wanted := range map[string]int{url: 200, strings.Replace(url, "code", "c0de", 1): 403} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, from, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		want(wanted)(send(t, r))
	}

	// Send chunks with a trailing checksum, as the SDKs do for streams.
	chunks := func(sum uint32) []byte {
		return fmt.Appendf(nil, "5;chunk-signature=0\r\nhello\r\n6\r\n world\r\n0\r\nx-amz-checksum-crc32:%s\r\n\r\n", base64Of(sum))
	}
	right := crc32.ChecksumIEEE([]byte("hello world"))
	streamed := []string{"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "Content-Encoding", "aws-chunked", "X-Amz-Trailer", "x-amz-checksum-crc32", "X-Amz-Decoded-Content-Length", "11"}
	want(200)(s3.do(first, "PUT", "/code/stream", chunks(right), streamed...))
	want(400)(s3.do(first, "PUT", "/code/stream", chunks(right+1), streamed...))
	if got := want(200)(s3.do(second, "GET", "/code/stream", nil)); got != "hello world" {
		t.Errorf("the stream is %q", got)
	}

	// A service reads objects on behalf of its caller, even if another node forwarded the call.
	conn := first.Conn()
	_, err = iamv1.NewIAMClient(conn).CreateUser(t.Context(), &iamv1.CreateUserRequest{UserName: new("guest")})
	if err != nil {
		t.Fatal(err)
	}
	guest, err := iamv1.NewIAMClient(conn).CreateAccessKey(t.Context(), &iamv1.CreateAccessKeyRequest{UserName: new("guest")})
	if err != nil {
		t.Fatal(err)
	}
	for id, wanted := range map[string]bool{key.AccessKeyID: true, guest.GetAccessKey().GetAccessKeyId(): false, "AKIAIOSFODNN7EXAMPLE": false} {
		ctx := envelope.With(t.Context(), metadata.Pairs(envelope.AccessKey, id, envelope.Account, envelope.DefaultAccount, envelope.Forwarded, "1"))
		if text, err := second.objects.Read(ctx, "code", "stream", "", 100); (err == nil) != wanted || wanted && string(text) != "hello world" {
			t.Errorf("%s reads %q, %v", id, text, err)
		}
	}

	// An unknown caller gets nothing, and the body must match the signed body.
	stranger := s3Client{t, aws.Credentials{AccessKeyID: "AKIAIOSFODNN7EXAMPLE", SecretAccessKey: "x"}}
	want(403)(stranger.do(first, "GET", "/code/stream", nil))
	want(400)(s3.do(first, "PUT", "/code/other", []byte("x"), "X-Amz-Content-Sha256", strings.Repeat("0", 64)))
	want(404)(s3.do(first, "GET", "/code/other", nil))
	checkS3Roles(s3, c.others(c.leader(t, c.nodes...))[0])
}

// checkS3Roles checks that a user needs the actions of the operation, whichever calls serve it.
func checkS3Roles(owner s3Client, node *Server) {
	t := owner.t
	name := new("app")
	iam := iamv1.NewIAMClient(node.Conn())
	prepared(iam.CreateUser(t.Context(), &iamv1.CreateUserRequest{UserName: name}))
	key := prepared(iam.CreateAccessKey(t.Context(), &iamv1.CreateAccessKeyRequest{UserName: name})).GetAccessKey()
	user := s3Client{t, aws.Credentials{AccessKeyID: key.GetAccessKeyId(), SecretAccessKey: key.GetSecretAccessKey()}}
	owner.do(node, "PUT", "/code/tagged", nil, "X-Amz-Tagging", "a=b")
	const twoKeys = "<Delete><Object><Key>stream</Key></Object><Object><Key>tagged</Key><VersionId>null</VersionId></Object></Delete>"
	for _, c := range []struct{ actions, request, body, want string }{
		{"GetObject", "GET /code/tagged?tagging", "", "perform: s3:GetObjectTagging"},
		{"ListBucket", "GET /code?versions", "", "perform: s3:ListBucketVersions"},
		{"ListBucketVersions", "GET /code?versions", "", "<Key>tagged</Key>"},
		{"GetObject PutObject", "PUT /code/copy?x-amz-copy-source=code/tagged", "", "perform: s3:PutObjectTagging"},
		{"GetObject PutObject PutObjectTagging", "PUT /code/copy?x-amz-copy-source=code/tagged", "", "perform: s3:GetObjectTagging"},
		{"GetObject GetObjectTagging PutObject PutObjectTagging", "PUT /code/copy?x-amz-copy-source=code/tagged", "", "CopyObjectResult"},
		{"GetObjectTagging", "GET /code/copy?tagging", "", "<Value>b</Value>"},
		{"DeleteObjectTagging", "DELETE /code/copy?tagging", "", "204"},
		{"DeleteObject", "POST /code?delete", twoKeys, "<Deleted><Key>stream</Key></Deleted><Error><Key>tagged</Key>"},
		{"GetObject", "GET /code/tagged", "", "200"},
	} {
		actions := `"s3:` + strings.ReplaceAll(c.actions, " ", `","s3:`) + `"`
		document := `{"Statement":{"Effect":"Allow","Action":[` + actions + `],"Resource":"*"}}`
		prepared(iam.PutUserPolicy(t.Context(), &iamv1.PutUserPolicyRequest{UserName: name, PolicyName: name, PolicyDocument: &document}))
		method, path, _ := strings.Cut(c.request, " ")
		if got := fmt.Sprint(user.do(node, method, path, []byte(c.body))); !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: got %s, want %s", c.request, c.actions, got, c.want)
		}
	}
}

func base64Of(sum uint32) string {
	return base64.StdEncoding.EncodeToString([]byte{byte(sum >> 24), byte(sum >> 16), byte(sum >> 8), byte(sum)})
}
