package lookup

import (
	"strings"

	"github.com/posternhq/postern/dnsprop/rdata"
)

// CanonicalName converts a DNS name to the form stored in zones: lower case, with a trailing dot, and without
// Route 53's escape sequences. It returns "" for "".
func CanonicalName(name string) string {
	if name == "" {
		return ""
	}
	if owner, err := rdata.Owner(name); err == nil {
		return owner
	}
	return strings.ToLower(strings.TrimSuffix(name, ".")) + "."
}
