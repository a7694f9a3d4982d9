package clusters

import (
	"path/filepath"
	"testing"

	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/test/poll"
)

// RootKey waits until a node has saved the root user's first access key, and returns that key.
func (c *Cluster) RootKey(t testing.TB) (id, secret string) {
	t.Helper()
	files := clientenv.Variables{"AWS_SHARED_CREDENTIALS_FILE": filepath.Join(c.Dir, "root-credentials")}
	poll.Until(t, "a node has saved the root user's key", func() bool {
		profile := files.ReadProfiles()["default"]
		id, secret = profile["aws_access_key_id"], profile["aws_secret_access_key"]
		return secret != ""
	})
	return id, secret
}
