//go:build !linux

package optional

import "testing"

// Namespaces skips the test, because only Linux has network and mount namespaces.
func Namespaces(t testing.TB) {
	t.Helper()
	Missing(t, "only Linux has network namespaces")
}
