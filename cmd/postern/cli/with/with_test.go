package with

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestWithoutFilesNothingHappens(t *testing.T) {
	var stderr strings.Builder
	g := &cli.Globals{Stderr: &stderr}
	files, err := (&Flags{}).ReadFiles(g)
	if files != nil || err != nil {
		t.Fatalf("got %v and %v", files, err)
	}
	supervised, supervisedErr := UpSupervised(t.Context(), g, files, "no cluster", "")
	system, stop, err := Cluster{}.UpWithChildren(t.Context(), g, files)
	stop()
	if Announce(g, system); supervised != nil || supervisedErr != nil || err != nil || stderr.Len() > 0 {
		t.Errorf("got %v, %v and the output %q", supervisedErr, err, stderr.String())
	}
}
