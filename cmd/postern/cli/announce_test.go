package cli

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/posternhq/postern/deploy/setup"
)

// Scripts treat the first URL that a cluster prints as the API's URL.
func TestFirstURL(t *testing.T) {
	var out bytes.Buffer
	g := &Globals{Stdout: &out, Stderr: &out}
	Announce(g, setup.Addresses{API: "127.0.0.1:4780", Console: "http://127.0.0.1:4780/console/"}, "ready", "", false)
	if first := regexp.MustCompile(`http://\S+`).FindString(out.String()); first != "http://127.0.0.1:4780" {
		t.Errorf("the first URL is %s:\n%s", first, out.String())
	}
}
