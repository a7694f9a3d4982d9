package release

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/posternhq/postern/proto/postern/admin/v1"
	_ "github.com/posternhq/postern/proto/postern/apigateway/v1"
	_ "github.com/posternhq/postern/proto/postern/cloudcontrol/v1"
	_ "github.com/posternhq/postern/proto/postern/cluster/v1"
	_ "github.com/posternhq/postern/proto/postern/dns/v1"
	_ "github.com/posternhq/postern/proto/postern/ec2/v1"
	_ "github.com/posternhq/postern/proto/postern/edge/v1"
	_ "github.com/posternhq/postern/proto/postern/iam/v1"
	_ "github.com/posternhq/postern/proto/postern/route53/v1"
	_ "github.com/posternhq/postern/proto/postern/state/v1"
	_ "github.com/posternhq/postern/proto/postern/sts/v1"
	_ "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/optional"
)

const (
	root     = "../.."
	accepted = "testdata/accepted.txt"
)

// TestAPI checks that programs which use the documented Go packages still compile.
func TestAPI(t *testing.T) {
	data, err := os.ReadFile("testdata/api.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(data)), "\n")
	current, err := API(root, Packages...)
	if err != nil {
		t.Fatal(err)
	}
	Check(t, accepted, CompareAPI(released, current))
}

// TestProtocols checks that old and new nodes, edges and DNS servers understand each
// other, and that stored records can be read.
func TestProtocols(t *testing.T) {
	buf, err := filepath.Abs(filepath.Join(root, ".tools/bin/buf"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(buf); err != nil {
		optional.Missing(t, "buf is not built (make .tools/bin/buf)")
	}
	// Imports such as descriptor.proto come with buf, and differ between its versions.
	cmd := exec.CommandContext(t.Context(), buf, "breaking", "--exclude-imports", "--against", "test/release/testdata/protocols.binpb.gz")
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("buf breaking: %v\n%s\tMessages only grow. A deliberate change needs breaking.ignore_only in buf.yaml.", err, out)
	}
}

// TestRoutes checks that AWS clients still find every operation and member.
func TestRoutes(t *testing.T) {
	released, err := ReadProtocols("testdata/protocols.binpb.gz")
	if err != nil {
		t.Fatal(err)
	}
	Check(t, accepted, CompareRoutes(released, protoregistry.GlobalFiles))
}

// TestMetrics checks that dashboards and alerts still find every metric.
func TestMetrics(t *testing.T) {
	data, err := os.ReadFile("testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	current := metrics(t, root)
	var gone []string
	for name := range strings.Lines(string(data)) {
		if name = strings.TrimSpace(name); !slices.Contains(current, name) {
			gone = append(gone, name+": is gone")
		}
	}
	Check(t, accepted, gone)
}

// metrics returns the names of the metrics that the code in a directory defines.
func metrics(t *testing.T, dir string) (names []string) {
	t.Helper()
	name := regexp.MustCompile(`"(postern_[a-z0-9_]+)"`)
	err := filepath.WalkDir(dir, func(path string, file fs.DirEntry, err error) error {
		if err != nil || file.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, found := range name.FindAllSubmatch(text, -1) {
			names = append(names, string(found[1]))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
