package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// maxLines is the maximum length of a file. Longer files usually contain more
// than one concept.
const maxLines = 700

var (
	metricName = regexp.MustCompile(`Name:\s*"(postern[^"]*)"`)
	goodMetric = regexp.MustCompile(`^postern_[a-z0-9]+(_[a-z0-9]+)+$`)
	// Names that say nothing about the contents.
	badPackage = map[string]bool{"util": true, "utils": true, "common": true, "helpers": true, "helper": true, "manager": true, "base": true, "misc": true}
)

// TestFiles checks names, sizes and metric names of every hand-written file.
func TestFiles(t *testing.T) {
	metrics := 0
	for _, p := range packages(t) {
		path := strings.TrimPrefix(p.ImportPath, module+"/")
		if within(path, "proto") {
			continue
		}
		if badPackage[filepath.Base(path)] {
			t.Errorf("package %s: the name is too generic; name the package after what it does", path)
		}
		for _, name := range p.GoFiles {
			data, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			text := string(data)
			if n := strings.Count(text, "\n"); n > maxLines {
				t.Errorf("%s/%s has %d lines, want at most %d: split the file", path, name, n, maxLines)
			}
			for _, m := range metricName.FindAllStringSubmatch(text, -1) {
				metrics++
				if !goodMetric.MatchString(m[1]) {
					t.Errorf("%s/%s: metric %q does not have the form postern_<package>_<noun>_<unit>", path, name, m[1])
				}
			}
			if strings.Contains(text, "os.Exit(") && !within(path, "cmd") && !strings.Contains(text, "\nfunc main() {") {
				t.Errorf("%s/%s calls os.Exit, which only main and the packages under cmd may do: return an error instead", path, name)
			}
		}
	}
	if metrics == 0 {
		t.Error("found no metrics: the regular expression metricName no longer matches the code")
	}
}

// promised are the metrics that dashboards and other tests rely on.
var promised = []string{
	"postern_cluster_commit_seconds",
	"postern_publish_programming_seconds",
	"postern_propagation_programming_seconds",
	"postern_publish_place_version",
	"postern_edge_decisions_total",
	"postern_policy_eval_seconds",
	"postern_resolver_answers_total",
}

// TestOneMakerOfConnections checks that all gRPC connections come from internal/channel.
// One made elsewhere has gRPC's limit of 4 MiB: an answer above it fails after the call
// took effect.
func TestOneMakerOfConnections(t *testing.T) {
	maker, made := regexp.MustCompile(`\bgrpc\.(NewClient|Dial|DialContext)\(`), 0
	for _, p := range packages(t) {
		if within(p.ImportPath, module+"/proto") {
			continue // Generated code has functions that dial, but nothing calls them.
		}
		if within(p.ImportPath, module+"/examples") {
			continue // Users copy the examples, and cannot import internal/channel.
		}
		for _, name := range p.GoFiles {
			data, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			n := len(maker.FindAll(data, -1))
			if p.ImportPath == module+"/internal/channel" {
				made += n
			} else if n > 0 {
				t.Errorf("%s/%s creates a gRPC connection directly: use internal/channel",
					strings.TrimPrefix(p.ImportPath, module+"/"), name)
			}
		}
	}
	if made == 0 {
		t.Error("found no gRPC connection in internal/channel: this test's regular expression no longer matches the code")
	}
}

// TestExplainedMetrics checks that each metric that a package makes says what it means: the
// documents explain only a few.
func TestExplainedMetrics(t *testing.T) {
	explained := regexp.MustCompile(`^"postern_[a-z0-9_]+",\s*(Help:\s*)?"[A-Z0-9]`)
	made := 0
	for _, p := range packages(t) {
		for _, file := range p.GoFiles {
			data, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			for _, at := range regexp.MustCompile(`"postern_[a-z0-9_]+"`).FindAllIndex(data, -1) {
				if data[at[0]-1] == '[' {
					continue // This code reads a metric of another process.
				}
				made++
				if !explained.Match(data[at[0]:]) {
					t.Errorf("%s/%s defines the metric %s without a help text directly after its name",
						p.ImportPath, file, data[at[0]:at[1]])
				}
			}
		}
	}
	if made < 30 {
		t.Errorf("found only %d metrics, want at least 30", made)
	}
}

// TestPromisedMetrics checks that a package defines each promised metric, and
// each metric that an alert rule or a document names.
func TestPromisedMetrics(t *testing.T) {
	var code strings.Builder
	var root string
	for _, p := range packages(t) {
		if p.ImportPath == module+"/test/arch" {
			root = filepath.Join(p.Dir, "..", "..")
		}
		for _, name := range p.GoFiles {
			data, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			code.Write(data)
		}
	}
	names := promised
	for _, file := range []string{"deploy/prometheus/alerts.yaml", "docs/reference/monitoring.md"} {
		data, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`postern_[a-z0-9_]+[a-z0-9]`).FindAllString(string(data), -1) {
			names = append(names, strings.TrimSuffix(name, "_bucket"))
		}
	}
	if len(names) < len(promised)+5 {
		t.Errorf("found only %d metric names in the alert rules and the manual, want at least 5", len(names)-len(promised))
	}
	for _, m := range names {
		if !strings.Contains(code.String(), `"`+m+`"`) {
			t.Errorf("no package defines the metric %s, which a dashboard, an alert rule or the manual uses", m)
		}
	}
}

// TestPatterns checks the texts of package pattern, which compiles them late, and that no
// package compiles its regular expressions when the program starts.
func TestPatterns(t *testing.T) {
	early := regexp.MustCompile(`(?m)^(var |\t)\w+ *= regexp\.MustCompile`)
	late, seen := regexp.MustCompile("pattern\\.Lazy\\((`[^`]*`|[^)]*)\\)"), 0
	for _, p := range packages(t) {
		for _, name := range p.GoFiles {
			data, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if early.Match(data) {
				t.Errorf("%s/%s compiles a regular expression at program start: use pattern.Lazy", p.ImportPath, name)
			}
			for _, m := range late.FindAllSubmatch(data, -1) {
				seen++
				if text, err := strconv.Unquote(string(m[1])); err != nil {
					t.Errorf("%s/%s: pattern.Lazy(%s) needs a string literal as its argument", p.ImportPath, name, m[1])
				} else if _, err := regexp.Compile(text); err != nil {
					t.Errorf("%s/%s: a pattern does not compile: %v", p.ImportPath, name, err)
				}
			}
		}
	}
	if seen == 0 {
		t.Error("found no call of pattern.Lazy: this test's regular expression no longer matches the code")
	}
}
