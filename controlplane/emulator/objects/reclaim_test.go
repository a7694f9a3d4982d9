package objects

import (
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

func TestReclaimDeletesOnlyTheContentOfDeletedRecords(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	keys := []string{"kept", "deleted", "uploaded-again", "uploaded-elsewhere"}
	for _, key := range keys {
		l.do("PUT", "http://localhost/one/"+key, key, "OK")
	}
	v, err := l.cfg.View(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	l.audit(t.Context(), v)
	for _, key := range keys[1:] {
		l.do("DELETE", "http://localhost/one/"+key, "", "No Content")
	}
	now := time.Now()
	reclaim := func(when string, want int) {
		t.Helper()
		if err := l.reclaim(t.Context(), now); err != nil || l.files() != want {
			t.Fatalf("%s: got %d files and error %v, want %d files", when, l.files(), err, want)
		}
		now = now.Add(reclaimDelay)
	}
	reclaim("at once", 4)

	for _, content := range []string{"uploaded-again", "new"} {
		if _, err := l.store(t.Context(), strings.NewReader(content), nil); err != nil {
			t.Fatal(err)
		}
	}
	sum := sha256.Sum256([]byte("uploaded-elsewhere"))
	if _, err := l.HoldContent(t.Context(), &clusterv1.HoldContentRequest{Sha256: [][]byte{sum[:]}}); err != nil {
		t.Fatal(err)
	}
	l.backups.Add(1)
	reclaim("during a backup", 5)
	l.backups.Add(-1)
	reclaim("after the delay", 4)
	reclaim("later", 4)
	if l.folder.check(sha256.Sum256([]byte("deleted"))) == nil {
		t.Error("the content of the deleted object is still stored")
	}
}
