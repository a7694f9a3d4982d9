package clusterflags

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestAccountFlagsCanBeRepeated(t *testing.T) {
	for _, line := range []string{"", "--existing a --existing b --other-services missing=http://127.0.0.1:5000"} {
		var a Account
		if _, err := kong.Must(&a).Parse(strings.Fields(line)); err != nil || !slices.Equal(a.AccountFlags(), strings.Fields(line)) {
			t.Errorf("%q became %q, %v", line, a.AccountFlags(), err)
		}
	}
}
