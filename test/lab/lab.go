// Package lab runs a small cluster for commands within a test.
package lab

import (
	"testing"

	"github.com/posternhq/postern/posterntest"
)

// Start runs a cluster until the test ends and returns the URL of its API. It sets an access key for the cluster in the
// environment.
func Start(t *testing.T) string {
	t.Helper()
	t.Setenv("AWS_REGION", "eu-west-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "123456789012")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "x")
	return posterntest.Start(t).URL
}
