package sandbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

// containedProviders lists the providers that act only on the cluster, on the copy or on the state.
var containedProviders = []string{
	"hashicorp/aws", "hashicorp/awscc", "hashicorp/archive", "hashicorp/cloudinit", "hashicorp/http", "hashicorp/local",
	"hashicorp/null", "hashicorp/random", "hashicorp/template", "hashicorp/time", "hashicorp/tls", "builtin/terraform",
}

var providerLine = pattern.Lazy(`provider\[[^/\]]+/([^\]]+)\]`)

func (t *terraform) allows(provider string) bool {
	return slices.Contains(t.AllowedProviders, provider) || slices.Contains(t.AllowedProviders, path.Base(provider))
}

// checkProviders refuses the providers that would create real resources, because the empty state lacks them.
func (t *terraform) checkProviders(ctx context.Context) error {
	list := t.process(ctx, "providers")
	list.Env = append(list.Env, "TF_CLI_ARGS=", "TF_CLI_ARGS_providers=")
	tree, err := list.Output()
	if err != nil {
		return fmt.Errorf("list the providers of %s: %w", t.original(t.dir), err)
	}
	var refused []string
	for _, match := range providerLine().FindAllStringSubmatch(string(tree), -1) {
		if name := match[1]; !slices.Contains(containedProviders, name) && !t.allows(name) && !slices.Contains(refused, name) {
			refused = append(refused, name)
		}
	}
	if len(refused) > 0 {
		return fmt.Errorf("the state starts empty, so %s could create or change real resources: "+
			"leave those resources out with -target or a variable, and then add --allow-provider %s",
			strings.Join(refused, " and "), strings.Join(refused, ","))
	}
	return nil
}

// moduleDirectories maps the keys of module calls, such as "network.subnets", to directories. The root's key is empty.
func (t *terraform) moduleDirectories() (map[string]string, error) {
	var manifest struct{ Modules []struct{ Key, Dir string } }
	if text, err := os.ReadFile(filepath.Join(t.dir, ".terraform", "modules", "modules.json")); err == nil {
		if err := json.Unmarshal(text, &manifest); err != nil {
			return nil, fmt.Errorf("read Terraform's list of modules: %w", err)
		}
	}
	dirs := map[string]string{"": t.dir}
	for _, m := range manifest.Modules {
		dirs[m.Key] = resolve(absolute(t.dir, m.Dir))
	}
	return dirs, nil
}

// prepareModules prepares the root module and all modules that it calls.
func (t *terraform) prepareModules(ctx context.Context) error {
	dirs, err := t.moduleDirectories()
	if err != nil {
		return err
	}
	for _, dir := range slices.Compact(slices.Sorted(maps.Values(dirs))) {
		if err := t.prepareModule(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

const providerFile = "~postern_provider_override.tf"

// credentialArguments lists the arguments of the AWS provider that are reset, so that it uses the made-up profiles.
var credentialArguments = []string{
	"access_key", "secret_key", "token", "shared_credentials_files", "shared_config_files", "http_proxy", "https_proxy", "no_proxy",
	"use_fips_endpoint", "use_dualstack_endpoint", "skip_metadata_api_check", "custom_ca_bundle", "shared_credentials_file",
}

func (t *terraform) prepareModule(ctx context.Context, dir string) error {
	// The manifest may list a module that is no longer called. Terraform reports one that is missing.
	entries, _ := os.ReadDir(dir)
	var overrides strings.Builder
	for _, entry := range entries {
		name := entry.Name()
		if entry.IsDir() || name == providerFile || !isConfiguration(name) {
			continue
		}
		blocks, err := readBlocks(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		for _, b := range blocks {
			if err := t.checkBlock(b, dir); err != nil {
				return fmt.Errorf("%s: %w", t.original(filepath.Join(dir, name)), err)
			}
			for _, file := range b.elements("shared_config_files") {
				if err := t.importProfiles(ctx, evaluatePath(file, t.dir, dir)); err != nil {
					return err
				}
			}
			if err := t.useProfile(ctx, b.profile()); err != nil {
				return err
			}
			if b.isAWSProvider() {
				overrides.WriteString(resetCredentials(b))
			}
		}
	}
	if overrides.Len() == 0 {
		return nil
	}
	if !contains(t.Root, dir) {
		return fmt.Errorf("the module %s sets AWS credentials, and is outside of the project: name their parent with --project", dir)
	}
	return writeFile(filepath.Join(dir, providerFile), overrides.String())
}

func (b block) isAWSProvider() bool {
	return b.is("provider", "aws") || b.is("provider", "awscc")
}

// profile returns the AWS profile that a provider names, or that is the default of a variable such as aws_profile.
func (b block) profile() string {
	if b.isAWSProvider() {
		return b.constant("profile")
	}
	if b.Type == "variable" && strings.Contains(b.Labels[0], "profile") && !strings.Contains(b.Labels[0], "instance") {
		return b.constant("default")
	}
	return ""
}

// fileArguments maps each resource that writes a file to the argument with the file's name.
var fileArguments = map[string]string{"local_file": "filename", "local_sensitive_file": "filename", "archive_file": "output_path"}

func (t *terraform) checkBlock(b block, module string) error {
	isInside := func(file string) bool { return file != "" && contains(t.Root, resolve(absolute(t.dir, file))) }
	switch {
	case b.isAWSProvider() && b.has("endpoints"):
		return errors.New("the provider's endpoints would bypass the temporary cluster: remove the block, and use AWS_ENDPOINT_URL")
	case b.isAWSProvider() && b.has("assume_role_with_web_identity"):
		return errors.New("assume_role_with_web_identity would read a real token: remove the block, and use AWS_WEB_IDENTITY_TOKEN_FILE")
	case b.is("data", "terraform_remote_state") && !t.allows("builtin/terraform"):
		file := evaluatePath(b.member("config", "path"), t.dir, module)
		workspaces := b.member("config", "workspace_dir")
		if b.constant("backend") == "local" && isInside(file) && (workspaces == nil || isInside(evaluatePath(workspaces, t.dir, module))) {
			return nil
		}
		return fmt.Errorf("%s would read real state: pass its values as variables, or permit it with --allow-provider terraform",
			b.address())
	}
	for kind, argument := range fileArguments {
		if !b.is("resource", kind) {
			continue
		}
		file := evaluatePath(b.argument(argument), t.dir, module)
		provider, _, _ := strings.Cut(kind, "_")
		if file == "" || isInside(file) || t.allows("hashicorp/"+provider) {
			continue
		}
		return fmt.Errorf("%s would write %s, outside of the project's copy: use a relative path, or permit it with --allow-provider %s",
			b.address(), file, provider)
	}
	return nil
}

// resetCredentials returns a block that overrides a provider's own credentials, or "" if the provider has none.
func resetCredentials(b block) string {
	var lines strings.Builder
	for _, name := range credentialArguments {
		if b.has(name) {
			fmt.Fprintf(&lines, "  %s = null\n", name)
		}
	}
	if lines.Len() == 0 {
		return ""
	}
	if alias := b.constant("alias"); alias != "" {
		fmt.Fprintf(&lines, "  alias = %q\n", alias)
	}
	return fmt.Sprintf("provider %q {\n%s}\n", b.Labels[0], lines.String())
}
