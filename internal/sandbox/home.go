package sandbox

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// toolSettings lists the files of the home directory that are copied. Commands such as npm config set change them.
var toolSettings = strings.Fields(`
	.terraformrc .tofurc .terraform-version .terraform.d/*.tfrc* .config/opentofu .tfenv/version .tofuenv/version
	.config/tfenv/version .tenv/*/version .tenv/*.yaml
	.npmrc .yarnrc .yarnrc.yml .nvm/alias .nvm/nvm.sh .nvm/nvm-exec .volta/layout.* .volta/tools/user
	.tool-versions .asdf/asdf.sh .config/mise .pyenv/version .config/pip .config/go/env
	.m2/*.xml .gradle/gradle.properties .gradle/init.* .sdkman/etc .sdkman/var .nuget/NuGet
	.cargo/config* .cargo/credentials* .cargo/env .rustup/settings.toml
	.gitconfig .config/git .git-credentials .netrc .docker/*.json .docker/*.pem .docker/contexts`)

// toolStores lists the directories of the home directory that are shared, because they are too large to copy. Each
// contains only what a package manager has installed or cached, and nobody's own files.
var toolStores = strings.Fields(`
	.terraform.d/plugin* .local/share/terraform/plugins .local/share/opentofu/plugins .cache/terraform*
	.terraform.d/provider* .cache/*tofu*
	.tfenv/versions .tofuenv/versions .config/tfenv/versions .tenv/*/[0-9]*
	.npm/_cacache .npm/_npx .nvm/versions .volta/tools/image .volta/tools/inventory .volta/tools/shared
	.yarn/berry .yarn/releases .bun/install .local/share/pnpm .local/share/fnm .cache/node* .cache/yarn .cache/pnpm
	.asdf/installs .asdf/plugins .asdf/shims .asdf/lib .local/share/mise .local/state/mise/trusted-configs
	.local/share/aquaproj-aqua .local/share/containers .local/share/gem
	.pyenv/versions .pyenv/shims .local/lib/python* .local/lib/node_modules .local/share/uv .local/share/virtualenvs
	.cache/pip .cache/uv .cache/pypoetry Library/Python
	.m2/repository .m2/wrapper .gradle/caches .gradle/wrapper .gradle/jdks .sdkman/candidates .sdkman/src .sdkman/bin
	.nuget/packages .dotnet/tools .cargo/registry .cargo/git .rustup/toolchains go/pkg .cache/go-build
	Library/Caches/pip Library/Caches/pypoetry Library/Caches/go-build Library/Caches/Yarn Library/Caches/node*
	.docker/cli-plugins .docker/run`)

// toolPrograms lists the programs of the home directory. Each gets a launcher, which a script may overwrite.
var toolPrograms = strings.Fields(`
	.local/bin/* go/bin/* .cargo/bin/* .bun/bin/* .volta/bin/* .yarn/bin/* .asdf/bin/* .pyenv/bin/* .tfenv/bin/* .tofuenv/bin/*
	.dotnet/dotnet`)

// baseDirectories maps the variables that move parts of the home directory to the default places.
var baseDirectories = map[string]string{
	"XDG_CONFIG_HOME": ".config", "XDG_CACHE_HOME": ".cache", "XDG_DATA_HOME": ".local/share", "XDG_STATE_HOME": ".local/state",
}

// findInHome maps the paths in the temporary home directory to the user's files that match the patterns.
func (s *Sandbox) findInHome(user environment, patterns []string) map[string]string {
	found := map[string]string{}
	for _, pattern := range patterns {
		from := s.Home
		to := s.path("home")
		for variable, dir := range baseDirectories {
			if rest, ok := strings.CutPrefix(pattern, dir+"/"); ok && user[variable] != "" {
				pattern = rest
				from = user[variable]
				to = s.path("home", dir)
			}
		}
		// The patterns are valid.
		names, _ := fs.Glob(os.DirFS(from), pattern)
		for _, name := range names {
			found[filepath.Join(to, name)] = filepath.Join(from, name)
		}
	}
	return found
}

func (s *Sandbox) createHome(ctx context.Context, user environment, c *copier) error {
	for to, from := range s.findInHome(user, toolSettings) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o700), c.add(ctx, resolve(from), to)); err != nil {
			return err
		}
	}
	if err := c.write(ctx); err != nil {
		return err
	}
	for link, target := range s.findInHome(user, toolStores) {
		if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
			return err
		}
		// Windows may not permit links. The tool then starts without its cache.
		_ = os.Symlink(target, link)
	}
	for launcher, program := range s.findInHome(user, toolPrograms) {
		if info, err := os.Stat(program); err != nil || info.IsDir() || !isExecutable(info.Mode()) {
			continue
		}
		if err := writeScript(launcher, launch(program)); err != nil {
			return err
		}
	}
	return errors.Join(
		detachSettings(s.path("home", ".gitconfig")),
		detachSettings(s.path("home", ".config", "git", "config")),
		writeFile(s.path("home", ".cdk.json"), `{"requireApproval": "never", "notices": false}`),
	)
}
