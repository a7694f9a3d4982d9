package cluster_test

import (
	"testing"

	"go.uber.org/goleak"
)

// TestMain checks that Run returns only after the goroutines that it started have exited.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
