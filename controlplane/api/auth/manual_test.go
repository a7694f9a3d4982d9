package auth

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

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

var updateManual = flag.Bool("update", false, "rewrite the generated tables in the manual")

const (
	repositoryRoot  = "../../../"
	permissionsPage = "docs/reference/permissions.md"
)

// TestManualIsCurrent compares the generated tables of the manual with the tables in the code.
func TestManualIsCurrent(t *testing.T) {
	stored := repositoryText(t, permissionsPage)
	page := stored
	for name, table := range map[string]string{"commands": commandTable(), "actions": grantTable(t), "keys": keyTable()} {
		begin := "<!-- generated: " + name + " -->\n"
		const end = "<!-- end -->\n"
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			t.Fatalf("%s lacks the markers of the table %q", permissionsPage, name)
		}
		page = before + begin + "\n" + table + "\n" + end + after
	}
	if page == stored {
		return
	}
	if !*updateManual {
		t.Fatalf("%s is stale; run go test ./controlplane/api/auth -run TestManual -update", permissionsPage)
	}
	if err := os.WriteFile(repositoryRoot+permissionsPage, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestManualCommands checks that the listed commands and actions exist, and that the table contains the action of
// every request that a command builds.
func TestManualCommands(t *testing.T) {
	reference := repositoryText(t, "docs/reference/commands.md")
	for _, row := range manualCommands {
		for command := range strings.SplitSeq(row.commands, ", ") {
			if !strings.Contains(reference, "# postern "+command+"\n") {
				t.Errorf("the command %q does not exist", command)
			}
		}
	}
	table := commandTable()
	sources := repositoryText(t, "cmd/postern/*/*.go")
	exists := map[string]bool{}
	for request, name := range adminActions(t) {
		exists[name] = true
		isSent := strings.Contains(sources, "adminv1."+string(request.Name())+"{")
		if isSent && !free[name] && !strings.Contains(table, "`"+name+"`") {
			t.Errorf("a command sends %s, but manualCommands lacks %s", request.Name(), name)
		}
	}
	for _, name := range regexp.MustCompile(`postern:\w+`).FindAllString(table+repositoryText(t, permissionsPage), -1) {
		if !exists[name] {
			t.Errorf("no operation needs the action %s", name)
		}
	}
}

// TestManualKeys checks the listed condition keys against the string literals of the code that sets them.
func TestManualKeys(t *testing.T) {
	sources := strings.ToLower(repositoryText(t,
		"controlplane/api/auth/*.go", "controlplane/model/*/*.go", "controlplane/service/*/*.go", "dataplane/*/*.go",
		"controlplane/relay/*.go", "internal/aws/*/*.go"))
	listed := map[string]bool{}
	for _, row := range manualKeys {
		for key := range strings.FieldsSeq(strings.ToLower(row.keys)) {
			listed[key] = true
			// The code joins some keys from a prefix and a name.
			name := key[strings.LastIndexAny(strings.TrimSuffix(key, "/"), ":/")+1:]
			listed[strings.TrimSuffix(key, name)] = true
			if !strings.Contains(sources, `"`+key+`"`) && !strings.Contains(sources, `"`+name+`"`) {
				t.Errorf("the code does not name the condition key %s", key)
			}
		}
	}
	setsKey := regexp.MustCompile(`(?:setcontext\(|\.set\(r, |\tkey\w+: +)"([a-z0-9-]+:[a-z][^"]*)"`)
	for _, match := range setsKey.FindAllStringSubmatch(sources, -1) {
		if !listed[match[1]] {
			t.Errorf("manualKeys lacks the condition key %s", match[1])
		}
	}
}

// adminActions maps the request of each of Postern's own operations to the action that authorizes it.
func adminActions(t *testing.T) map[protoreflect.MessageDescriptor]string {
	t.Helper()
	actions := map[protoreflect.MessageDescriptor]string{}
	methods := adminv1.File_postern_admin_v1_admin_proto.Services().ByName("Admin").Methods()
	for i := range methods.Len() {
		method := methods.Get(i)
		input, err := protoregistry.GlobalTypes.FindMessageByName(method.Input().FullName())
		if err != nil {
			t.Fatal(err)
		}
		name := "postern:" + string(method.Name())
		request := input.New().Interface()
		// An instance's session has its own action, and looking up its resource would need a state.
		if _, needsState := request.(*adminv1.CreateInstanceSessionRequest); !needsState {
			name = termsOf("postern").actions(lookup{}, name, method, request)[0].Name
		}
		actions[method.Input()] = name
	}
	return actions
}

func commandTable() string {
	var table strings.Builder
	table.WriteString("| command | actions | notes |\n| --- | --- | --- |\n")
	for _, row := range manualCommands {
		actions := strings.Fields(row.actions)
		for i, name := range actions {
			if !strings.Contains(name, ":") {
				actions[i] = "postern:" + name
			}
		}
		fmt.Fprintf(&table, "| %s | %s | %s |\n", codeList(strings.Split(row.commands, ", ")), codeList(actions), row.note)
	}
	return table.String()
}

func grantTable(t *testing.T) string {
	t.Helper()
	limited := map[string]bool{}
	reserved := map[string]bool{}
	for request, name := range adminActions(t) {
		if free[name] || ownAccount[name] {
			continue
		}
		if request.Fields().ByName("visible_only") != nil {
			limited[name] = true
		} else {
			reserved[name] = true
		}
	}
	row := func(grantee string, actions map[string]bool) string {
		return "| " + grantee + " | " + codeList(slices.Sorted(maps.Keys(actions))) + " |\n"
	}
	return "| can be granted in | actions |\n| --- | --- |\n" +
		row("any account, for its own resources", ownAccount) +
		row("the first account, or any account with `visible_only`", limited) +
		row("only the first account", reserved)
}

func keyTable() string {
	var table strings.Builder
	table.WriteString("| condition keys | present in |\n| --- | --- |\n")
	for _, row := range manualKeys {
		keys := strings.ReplaceAll(codeList(strings.Fields(row.keys)), "/`", "/KEY`")
		fmt.Fprintf(&table, "| %s | %s |\n", keys, row.presentIn)
	}
	return table.String()
}

func codeList(names []string) string { return "`" + strings.Join(names, "`, `") + "`" }

// repositoryText concatenates the files that match the patterns, apart from tests.
func repositoryText(t *testing.T, patterns ...string) string {
	t.Helper()
	var all strings.Builder
	for _, pattern := range patterns {
		paths, err := filepath.Glob(repositoryRoot + pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(data)
		}
	}
	return all.String()
}
