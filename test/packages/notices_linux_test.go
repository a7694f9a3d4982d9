package packages

import (
	"debug/buildinfo"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	postern "github.com/posternhq/postern/internal/buildinfo"
)

const noticesName = "THIRD_PARTY_NOTICES"

// contents checks the binary's identity, and that each package has the notices of every module in the binary.
// installed.sh checks the rpm package.
func contents(t *testing.T) {
	archive, deb, image := t.TempDir(), t.TempDir(), t.TempDir()
	run(t, nil, "tar", "-xzf", one(t, "*.tar.gz"), "-C", archive, "--strip-components=1")
	run(t, nil, "dpkg-deb", "--extract", one(t, "*.deb"), deb)
	run(t, nil, "tar", "-xf", one(t, "*.image.tar"), "-C", image)
	run(t, nil, "tar", "-xzf", filepath.Join(image, "layer.tar.gz"), "-C", image)

	binary := filepath.Join(archive, "postern")
	var version struct {
		Commit string `json:"commit"`
		Format int    `json:"data_format"`
	}
	if err := json.Unmarshal([]byte(run(t, nil, binary, "version", "-o", "json")), &version); err != nil {
		t.Fatal(err)
	}
	head := strings.TrimSpace(run(t, nil, "git", "rev-parse", "HEAD"))
	if !strings.HasPrefix(version.Commit, head) || version.Format != postern.DataFormat {
		t.Errorf("the binary reports %+v, want the commit %s and the format %d", version, head, postern.DataFormat)
	}

	linked, err := buildinfo.ReadFile(binary)
	if err != nil || len(linked.Deps) == 0 {
		t.Fatalf("read the modules of the binary: %v", err)
	}
	titles := []string{"Go: LICENSE"}
	for _, module := range linked.Deps {
		titles = append(titles, module.Path+" "+module.Version+": ")
	}
	for name, dir := range map[string]string{"archive": archive, "deb": deb + "/usr/share/doc/postern", "image": image + "/licenses"} {
		text, err := os.ReadFile(filepath.Join(dir, noticesName))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, title := range titles {
			if !strings.Contains(string(text), "\n"+title) {
				t.Errorf("the notices of the %s lack %q", name, title)
			}
		}
	}
	if _, err := os.Stat(image + "/licenses/LICENSE"); err != nil {
		t.Error(err)
	}
}
