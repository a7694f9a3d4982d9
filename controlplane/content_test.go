package controlplane

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/objects"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/poll"
)

// contentLab is a trio with a bucket.
type contentLab struct {
	*trio
	s3Client
	head      *Server
	followers []*Server
}

func newContentLab(t *testing.T, change func(*Config)) *contentLab {
	t.Parallel()
	l := &contentLab{trio: startTrio(t, change), s3Client: s3Client{t, aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}}}
	l.head = l.leader(t, l.nodes...)
	l.followers = l.others(l.head)
	l.expect(l.head, "PUT", "/assets", "", 200)
	return l
}

func (l *contentLab) expect(node *Server, method, path, body string, want int) string {
	l.t.Helper()
	status, text := l.do(node, method, path, []byte(body))
	if status != want {
		l.t.Fatalf("%s %s at %s: %d %s, want %d", method, path, node.cfg.ID, status, text, want)
	}
	return text
}

func contentFile(node *Server, content string) string {
	return filepath.Join(objects.Dir(node.cfg.Dir), fmt.Sprintf("%x", sha256.Sum256([]byte(content))))
}

func hasContent(node *Server, content string) bool {
	found, err := os.ReadFile(contentFile(node, content))
	return err == nil && string(found) == content
}

// putEverywhere uploads an object and waits until every node has its content.
func (l *contentLab) putEverywhere(path, content string) {
	l.t.Helper()
	l.expect(l.head, "PUT", path, content, 200)
	for _, node := range l.nodes {
		poll.Until(l.t, node.cfg.ID+" has the content", func() bool { return hasContent(node, content) })
	}
}

func (l *contentLab) damage(content string, nodes ...*Server) {
	l.t.Helper()
	for _, node := range nodes {
		if err := os.WriteFile(contentFile(node, content), []byte(strings.ToUpper(content)), 0o600); err != nil {
			l.t.Fatal(err)
		}
	}
}

// breakStore makes a node unable to store content while its log works, until repair is called.
func (l *contentLab) breakStore(node *Server) (repair func()) {
	l.t.Helper()
	dir := objects.Dir(node.cfg.Dir)
	poll.Until(l.t, "a file replaces the directory", func() bool {
		return os.RemoveAll(dir) == nil && os.WriteFile(dir, nil, 0o600) == nil
	})
	return func() {
		if err := os.Remove(dir); err != nil {
			l.t.Fatal(err)
		}
	}
}

func (l *contentLab) missing() (files uint32) {
	l.t.Helper()
	s, err := adminv1.NewAdminClient(l.head.Conn()).Status(l.t.Context(), &adminv1.StatusRequest{})
	if err != nil {
		l.t.Fatal(err)
	}
	for _, n := range s.GetNodes() {
		files += n.GetMissingContent()
	}
	return files
}

func (l *contentLab) remove(node *Server) error {
	_, err := adminv1.NewAdminClient(l.head.Conn()).RemovePeer(l.t.Context(), &adminv1.RemovePeerRequest{Id: node.cfg.ID})
	return err
}

func TestUploadNeedsMajority(t *testing.T) {
	if testing.Short() {
		t.Skip("an upload retries for some seconds")
	}
	l := newContentLab(t, nil)
	repair := l.breakStore(l.followers[0])
	l.expect(l.head, "PUT", "/assets/two", "two copies", 200)
	if !hasContent(l.followers[1], "two copies") {
		t.Error("the upload was acknowledged with one copy")
	}
	l.breakStore(l.followers[1])
	l.expect(l.head, "PUT", "/assets/one", "one copy", 503)
	l.expect(l.head, "GET", "/assets/one", "", 404)
	repair()
	poll.Until(t, "the repaired node fetches the content unasked", func() bool {
		l.missing() // This only brings the next audit forward.
		return hasContent(l.followers[0], "two copies")
	})
}

// The transfer takes longer than a node may be silent.
func TestUploadOverSlowLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("the transfer takes some seconds")
	}
	l := newContentLab(t, nil)
	l.wires.Throttle(100 << 10)
	content := strings.Repeat("x", 700<<10)
	l.expect(l.head, "PUT", "/assets/a", content, 200)
	if !hasContent(l.followers[0], content) && !hasContent(l.followers[1], content) {
		t.Error("the upload was acknowledged with one copy")
	}
}

func TestReturningNodeFetchesContent(t *testing.T) {
	l := newContentLab(t, shortHeartbeat)
	away := l.followers[0]
	l.setCut(true, away)
	l.expect(l.head, "PUT", "/assets/a", "content", 200)
	l.setCut(false, away)
	for _, node := range l.nodes {
		l.wires.HangUp(node.cfg.ID)
	}
	poll.Until(t, "the node has the content", func() bool { return hasContent(away, "content") })
}

func TestDamagedContent(t *testing.T) {
	l := newContentLab(t, nil)
	l.putEverywhere("/assets/a", "content")
	l.damage("content", l.head, l.followers[0])
	if got := l.expect(l.head, "GET", "/assets/a", "", 200); got != "content" || !hasContent(l.head, "content") {
		t.Errorf("the node serves %q, and has repaired its file: %v", got, hasContent(l.head, "content"))
	}
	poll.Until(t, "the status reports content that is damaged everywhere", func() bool {
		l.damage("content", l.nodes...) // A repair that was under way may have undone it.
		return l.missing() == 3
	})
	l.expect(l.head, "GET", "/assets/a", "", 503)
	// The checker of durability tells lost content from an unavailable node by this header.
	response, err := http.DefaultClient.Do(l.signedRequest(l.head, "GET", "/assets/a", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got := apierr.Cause(response.Header.Get(apierr.CauseHeader)); got != apierr.CauseContentLost {
		t.Errorf("the response has the cause %q, want %q", got, apierr.CauseContentLost)
	}
	l.expect(l.head, "PUT", "/assets/again", "content", 200)
	poll.Until(t, "the same upload repairs it", func() bool { return l.missing() == 0 })
}

func TestRemovalKeepsLastCopy(t *testing.T) {
	l := newContentLab(t, nil)
	l.putEverywhere("/assets/a", "content")
	l.putEverywhere("/assets/b", "lost already")
	leaving := l.followers[0]
	l.damage("lost already", leaving)
	repair := l.breakStore(l.head)
	l.breakStore(l.followers[1])
	if err := l.remove(leaving); err == nil || !strings.Contains(err.Error(), "assets/a") {
		t.Fatalf("the removal of the last copy returns %v", err)
	}
	repair()
	if err := l.remove(leaving); err != nil {
		t.Fatal(err)
	}
	if !hasContent(l.head, "content") {
		t.Error("the content was not copied before the removal")
	}
}
