package admin

import (
	"bytes"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestNumberOfPlaces(t *testing.T) {
	var out bytes.Buffer
	g := &cli.Globals{Output: "text", Stdout: &out}
	for _, total := range []uint32{1, 2} {
		if err := (&Wait{}).answer(g, &adminv1.WaitResponse{Index: 7, Reached: true, Total: total}, nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"the only place shows version 7 ", "all 2 places show version 7 "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in:\n%s", want, &out)
		}
	}
}
