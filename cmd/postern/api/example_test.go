package api

import (
	"os"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestExampleIsThatOfTheManual(t *testing.T) {
	want, err := os.ReadFile("../../../docs/petstore.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := (exampleCmd{}).Run(&cli.Globals{Stdout: &out}); err != nil {
		t.Fatal(err)
	}
	if out.String() != string(want) {
		t.Error("postern api example differs from docs/petstore.yaml; run go generate ./internal/petstore")
	}
}
