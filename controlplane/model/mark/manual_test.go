package mark

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the generated tables in the manual")

// TestManual checks the generated tables of docs/reference/gaps.md.
func TestManual(t *testing.T) {
	wantTable(t, "leniencies", leniencyTable(t))
	wantTable(t, "resource types", resourceTypeTable(t))
	wantTable(t, "irrelevant settings", irrelevantTable())
	wantTable(t, "kinds of gaps", kindTable())
	wantTable(t, "settings without effect", gapTable())
}

// wantTable compares a table with the lines between the comment that names it and the next blank line.
func wantTable(t *testing.T, name string, rows []string) {
	t.Helper()
	const page = "gaps.md"
	path := filepath.Join(moduleRoot, "docs/reference", page)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	comment := fmt.Sprintf("<!-- The table of %s is generated: go generate ./controlplane/model/mark -->\n\n", name)
	before, rest, found := strings.Cut(string(text), comment)
	if !found {
		t.Fatalf("%s lacks the line %s", page, comment)
	}
	got, after, _ := strings.Cut(rest, "\n\n")
	want := strings.Join(rows, "\n")
	switch {
	case got == want:
	case *update:
		if err := os.WriteFile(path, []byte(before+comment+want+"\n\n"+after), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("the table of %s in %s is out of date: run go generate ./controlplane/model/mark", name, page)
	}
}

func row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

// declaredNames returns the first group of each match in the source files that the glob selects, sorted. It reads
// source files because their packages export no list of these names.
func declaredNames(t *testing.T, glob string, declaration *regexp.Regexp) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(moduleRoot, glob))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range declaration.FindAllStringSubmatch(string(source), -1) {
			names = append(names, match[1])
		}
	}
	if len(names) == 0 {
		t.Fatalf("nothing in %s matches %s", glob, declaration)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func leniencyTable(t *testing.T) []string {
	t.Helper()
	kinds := declaredNames(t, "controlplane/model/leniency/*.go", regexp.MustCompile(`\bKind += "([a-z0-9-]+)"`))
	if described := slices.Sorted(maps.Keys(leniencyTexts)); !slices.Equal(described, kinds) {
		t.Fatalf("leniencyTexts describes %v, but the package leniency declares %v", described, kinds)
	}
	rows := []string{row("warning", "with `--no-strict`", "in strict mode, as on AWS"), row("---", "---", "---")}
	for _, kind := range kinds {
		rows = append(rows, row("`"+kind+"`", leniencyTexts[kind].lenient, leniencyTexts[kind].strict))
	}
	return rows
}

// resourceTypeTable lists the types in types.json, which the package resource generates from its table of types.
func resourceTypeTable(t *testing.T) []string {
	t.Helper()
	mapKey := regexp.MustCompile(`(?m)^"AWS::(\w+::\w+)":`)
	types := map[string][]string{}
	for _, fullName := range declaredNames(t, "controlplane/emulator/cloudformation/resource/types.json", mapKey) {
		service, name, _ := strings.Cut(fullName, "::")
		types[service] = append(types[service], "`"+name+"`")
	}
	rows := []string{row("service", "types"), row("---", "---")}
	for _, service := range slices.Sorted(maps.Keys(types)) {
		rows = append(rows, row("`AWS::"+service+"`", strings.Join(types[service], ", ")))
	}
	return rows
}

func irrelevantTable() []string {
	var titles []string
	names := map[string][]string{}
	for _, s := range Services {
		for _, setting := range s.Irrelevant {
			if names[s.Title] == nil {
				titles = append(titles, s.Title)
			}
			if !slices.Contains(names[s.Title], setting.Name) {
				names[s.Title] = append(names[s.Title], setting.Name)
			}
		}
	}
	rows := []string{row("service", "irrelevant settings"), row("---", "---")}
	for _, title := range titles {
		rows = append(rows, row(title, strings.Join(names[title], "; ")))
	}
	return rows
}

func kindTable() []string {
	rows := []string{row("gap", "what remains unchecked"), row("---", "---")}
	for _, kind := range slices.Sorted(maps.Keys(Descriptions)) {
		rows = append(rows, row("`"+string(kind)+"`", Descriptions[kind]))
	}
	return rows
}

func gapTable() []string {
	rows := []string{row("service", "setting", "in Postern", "doubt"), row("---", "---", "---", "---")}
	for _, s := range Services {
		for _, gap := range s.Gaps {
			if gap.Kind != "" {
				continue
			}
			doubt := "yes"
			if gap.Routine {
				doubt = "no"
			}
			sentence := strings.ToUpper(gap.Consequence[:1]) + gap.Consequence[1:] + "."
			if next := row(s.Title, gap.Name, strings.ReplaceAll(sentence, "$", `\$`), doubt); !slices.Contains(rows, next) {
				rows = append(rows, next)
			}
		}
	}
	return rows
}
