package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// detailSearch matches a line that searches or compares the detail of a hop. A test for an empty detail is allowed.
var detailSearch = func() *regexp.Regexp {
	const (
		detail = `[\w.\[\]]*(\(\)[\w.\[\]]*)*(\.GetDetail\(\)|\.Detail|\bdetail)`
		search = `(strings\.(Contains|Has|Cut|Index|LastIndex|Split|Fields|EqualFold|TrimPrefix)\w*|\.(Match|Find)\w*String\w*)`
	)
	return regexp.MustCompile(search + `\((strings\.\w+\()?` + detail + `[,)]|` + detail + ` [!=]= ("[^"]|\w+\.)|switch ` + detail + ` \{`)
}()

// TestNoSearchInDetails checks that no code decides by the wording of a hop, because a new wording would disable its rule.
func TestNoSearchInDetails(t *testing.T) {
	for _, p := range packages(t) {
		path := strings.TrimPrefix(p.ImportPath, module+"/")
		if within(path, "proto") || within(path, "test") {
			continue
		}
		for _, name := range p.GoFiles {
			data, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			for i, line := range strings.Split(string(data), "\n") {
				if strings.Contains(line, "etail") && detailSearch.MatchString(line) {
					t.Errorf("%s/%s:%d searches a detail: state the fact in the hop's reason or in another field", path, name, i+1)
				}
			}
		}
	}
}

func TestDetailSearchIsRecognized(t *testing.T) {
	for line, want := range map[string]bool{
		`strings.Contains(p.GetHops()[0].GetDetail(), "a")`:    true,
		`strings.Cut(hop.Detail, ", which")`:                   true,
		`strings.HasSuffix(strings.ToLower(detail), suffix)`:   true,
		`id().FindString(hop.GetDetail())`:                     true,
		`hop.GetDetail() == "a"`:                               true,
		`switch hop.Detail {`:                                  true,
		`hop.GetDetail() != ""`:                                false,
		`strings.TrimSuffix(hop.GetDetail(), ".")`:             false,
		`strings.Contains(c.GetDetail().GetDomainName(), ".")`: false,
	} {
		if got := detailSearch.MatchString(line); got != want {
			t.Errorf("%s: got %t, want %t", line, got, want)
		}
	}
}
