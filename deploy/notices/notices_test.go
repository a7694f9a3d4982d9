package main

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ownFiles matches the embedded files that were written for Postern, and so need no notice.
var ownFiles = []string{
	"chaos/experiments/*.yaml",
	"chaos/report/*.html",
	"cmd/postern/demo/handlers/*",
	"controlplane/console/assets/*.css",
	"controlplane/console/assets/cluster.js",
	"controlplane/console/assets/console.js",
	"controlplane/console/assets/icon.svg",
	"controlplane/console/pages/*.html",
	"controlplane/emulator/cloudformation/resource/response.*",
	"controlplane/service/apigateway/sdk/*",
	"dataplane/policy/template/*.json",
	"dataplane/policy/workload/testdata/w2.json",
	"deploy/function/loop.*",
	"internal/petstore/petstore.yaml",
	"internal/vpc/vpcclient/files/node-proxy.cjs",
}

func TestNoticesOfTheBinary(t *testing.T) {
	packages, err := linkedPackages("../..")
	if err != nil {
		t.Fatal(err)
	}
	all, err := collectNotices(packages)
	if err != nil {
		t.Fatal(err)
	}
	text := string(renderNotices(all))
	for _, want := range []string{
		"\nGo: LICENSE\n", "\nGo: PATENTS\n", "\nGo: src/vendor/golang.org/x/net/LICENSE\n",
		"Mozilla Public License, version 2.0", "Copyright 2014 gRPC authors", "AWS SDK for Go\nCopyright",
		"internal/sync/singleflight/LICENSE\n", "Zero-Clause BSD", "Mozilla's NSS",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the notices lack %q", want)
		}
	}
	for _, p := range packages {
		if p.Standard || !p.Module.Main {
			continue
		}
		for _, file := range p.EmbedFiles {
			name := path.Join(strings.TrimPrefix(p.ImportPath, p.Module.Path+"/"), file)
			isOwn := slices.ContainsFunc(ownFiles, func(pattern string) bool {
				matches, _ := path.Match(pattern, name)
				return matches
			})
			if !isOwn && all[path.Join(p.ImportPath, licenceOf(file))] == "" {
				t.Errorf("%s is embedded: put its licence into %s, or list it in ownFiles", name, licenceOf(name))
			}
		}
	}
}

func TestDependencyWithoutLicence(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"NOTICE", "license.go"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := collectNotices([]goPackage{{ImportPath: "example.com/a", Dir: dir, Module: &goModule{Path: "example.com/a", Dir: dir}}})
	if err == nil || !strings.Contains(err.Error(), "no licence file") {
		t.Errorf("collect returned %v, want an error about the licence", err)
	}
}
