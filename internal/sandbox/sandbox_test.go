package sandbox

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func writeTree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := resolve(t.TempDir())
	for name, text := range files {
		if err := writeFile(filepath.Join(dir, name), text); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestCopy(t *testing.T) {
	project := writeTree(t, map[string]string{
		".git/HEAD": "ref", ".git/objects/aa/b": "", "shared/a": "original", "app/cdk.out/a": "", "app/prod.tfstate.backup": "",
		"shared/main.tf":       "terraform {\n cloud {}\n}",
		"app/cdk.json":         `{"app": "x", "requireApproval": "broadening", "context": {"ami:account=1:region=r": 1, "n": 12345678901234567}}`,
		"app/cdk.context.json": `{"vpc-provider:account=1:region=r": {}, "stage": "test"}`,
	})
	if err := os.Symlink(filepath.Join(project, "shared"), filepath.Join(project, "app", "link")); err != nil {
		t.Skip(err)
	}
	s, err := New(t.Context(), Config{Command: []string{"true"}, Dir: filepath.Join(project, "app"), Log: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.dir, "link", "a"), []byte("changed"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		project + "/shared/a":             "original",
		s.Copy + "/shared/" + backendFile: strings.TrimSpace(localBackend),
		s.Copy + "/shared/a":              "changed",
		s.dir + "/cdk.json":               `{"app":"x","context":{"n":12345678901234567}}`,
		s.dir + "/cdk.context.json":       `{"stage":"test"}`,
	} {
		if got, err := os.ReadFile(name); strings.TrimSpace(string(got)) != want {
			t.Errorf("%s contains %q (%v), want %q", name, got, err, want)
		}
	}
	for _, name := range []string{"cdk.out", "prod.tfstate.backup", "../.git/objects/aa"} {
		if exists(filepath.Join(s.dir, name)) {
			t.Errorf("%s was copied", name)
		}
	}
	if err := s.Remove(); err != nil || exists(s.Root) {
		t.Errorf("the sandbox was not removed: %v", err)
	}
	if _, err := findProject(project, "", project); err == nil {
		t.Error("the home directory counts as a project")
	}
}

func TestReplacePath(t *testing.T) {
	got := replacePath("/app -chdir=/app/x /apple /usr/app:/app/bin file:///app/a", "/app", "/copy")
	if want := "/copy -chdir=/copy/x /apple /usr/app:/copy/bin file:///copy/a"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestModules(t *testing.T) {
	const decoys = `
# provider "aws" { endpoints {} }
/* } */
locals {
  a = "${join("}", ["\"{"])} $${"
  b = <<-END
    }
    provider "aws" { endpoints {} }
  END
}
`
	provider := func(body string) string { return "provider \"aws\" {\n" + body + "\n}" }
	localState := func(path string) string {
		return "data \"terraform_remote_state\" \"a\" {\n backend = \"local\"\n config = { path = \"" + path + "\" }\n}"
	}
	for _, test := range []struct{ file, text, refusal, override string }{
		{file: "a.tf", text: decoys + provider(`default_tags { tags = { token = "a", endpoints = "b" } }`)},
		{file: "a.tf", text: decoys + "provider aws {\n alias = \"b\"\n token = var.t\n}", override: "token = null\n  alias = \"b\""},
		{file: "a.tf.json", text: `{"provider": {"aws": [{"shared_config_files": ["/a"]}]}}`, override: "shared_config_files = null"},
		{file: "a.tofu", text: decoys + provider(`endpoints { s3 = "x" }`), refusal: "endpoints"},
		{file: "a.tf", text: provider(`dynamic "endpoints" { for_each = [] }`), refusal: "endpoints"},
		{file: "a.tf", text: provider(`assume_role_with_web_identity {}`), refusal: "real token"},
		{file: "a.tf", text: `data "terraform_remote_state" "a" { backend = "gcs" }`, refusal: "real state"},
		{file: "a.tf.json", text: `{"data": {"terraform_remote_state": {"a": {"backend": "remote"}}}}`, refusal: "real state"},
		{file: "a.tf", text: localState("b/c")},
		{file: "a.tf", text: localState("${path.module}/${var.stage}/c")},
		{file: "a.tf", text: localState("${path.module}/../c"), refusal: "real state"},
		{file: "a.tf", text: localState("${var.dir}/c"), refusal: "real state"},
		{file: "a.tf", text: "\ufeffcheck \"a\" {\r\n" + localState("../c") + "\r\n}", refusal: "real state"},
		{file: "a.tf.json", text: `{"check": {"a": {"data": {"terraform_remote_state": {"a": {}}}}}}`, refusal: "real state"},
		{file: "a.tf", text: `data "a" {`, refusal: "Unclosed"},
		{file: "a.tf", text: `resource "local_file" "a" { filename = "${path.module}/a" }`},
		{file: "a.tf", text: `resource "local_file" "a" { filename = "../a" }`, refusal: "would write ../a"},
	} {
		dir := writeTree(t, map[string]string{test.file: test.text, "home/.aws/config": ""})
		call := terraform{layout: layout{Root: dir, Copy: dir, Project: dir}, dir: dir}
		err := call.prepareModules(t.Context())
		if (err != nil) != (test.refusal != "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%s: got the error %v, want %q", test.text, err, test.refusal)
		}
		override, _ := os.ReadFile(filepath.Join(dir, providerFile))
		if (len(override) > 0) != (test.override != "") || !strings.Contains(string(override), test.override) {
			t.Errorf("%s: got the override %q, want %q", test.text, override, test.override)
		}
	}
}

func TestAssembly(t *testing.T) {
	dir := writeTree(t, map[string]string{
		"manifest.json": `{"artifacts": {"A": {"environment": "aws://unknown-account/unknown-region"}, "Tree": {},
			"B": {"environment": "aws://1/r"}, "Stage": {"properties": {"directoryName": "stage"}}}}`,
		"stage/manifest.json": `{"artifacts": {"C": {"environment": "aws://2/s",
			"properties": {"bootstrapStackVersionSsmParameter": "/cdk-bootstrap/own/version"}}}}`,
	})
	got, err := readAssembly(dir, profile{account: "1", region: "r"})
	if want := []cdkEnvironment{{"1", "r", defaultQualifier}, {"2", "s", "own"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
}
