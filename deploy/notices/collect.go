package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

// notices maps a title, such as "github.com/miekg/dns v1.1.68: LICENSE", to a text.
type notices map[string]string

var (
	licenceName = pattern.Lazy(`(?i)^(un)?(licen[cs]e|copying)`)
	noticeName  = pattern.Lazy(`(?i)^(notice|patents|copyright|third.?party)`)
)

// embeddedByDependencies holds the notices for data that a dependency embeds without a licence file, by import path.
var embeddedByDependencies = map[string]string{
	"golang.org/x/crypto/x509roots/fallback/bundle": "The root certificates come from certdata.txt of Mozilla's NSS.\n" +
		"They are subject to the Mozilla Public License, version 2.0, which is at https://mozilla.org/MPL/2.0/.\n",
}

// collectNotices returns the notices of packages. It returns an error for a dependency without a licence.
func collectNotices(packages []goPackage) (notices, error) {
	all := notices{}
	for _, p := range packages {
		var err error
		switch {
		case p.Standard:
			err = all.addDependency("Go", p.goRoot(), p.Dir)
		case p.Module.Main:
			err = all.addEmbedded(p)
		default:
			err = all.addDependency(p.Module.Path+" "+p.Module.Version, p.Module.Dir, p.Dir)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.ImportPath, err)
		}
		if text, ok := embeddedByDependencies[p.ImportPath]; ok {
			all[p.ImportPath+": embedded data"] = text
		}
	}
	return all, nil
}

// addDependency adds the files of a package's directory and of its parents up to root, because a module may contain
// code under other licences.
func (n notices) addDependency(name, root, dir string) error {
	inner, err := filepath.Rel(root, dir)
	if err != nil {
		return err
	}
	licensed := false
	for inner = filepath.ToSlash(inner); ; inner = path.Dir(inner) {
		files, err := os.ReadDir(filepath.Join(root, inner))
		if err != nil {
			return err
		}
		for _, file := range files {
			isLicence := licenceName().MatchString(file.Name())
			if file.IsDir() || path.Ext(file.Name()) == ".go" || !isLicence && !noticeName().MatchString(file.Name()) {
				continue
			}
			licensed = licensed || isLicence
			if err := n.addFile(name+": "+path.Join(inner, file.Name()), filepath.Join(root, inner, file.Name())); err != nil {
				return err
			}
		}
		if inner == "." {
			break
		}
	}
	if !licensed {
		return fmt.Errorf("%s has no licence file in %s, so it cannot be distributed", name, root)
	}
	return nil
}

// addEmbedded adds the licences of the third-party files that one of Postern's packages embeds.
func (n notices) addEmbedded(p goPackage) error {
	for _, file := range p.EmbedFiles {
		licence := licenceOf(file)
		err := n.addFile(path.Join(p.ImportPath, licence), filepath.Join(p.Dir, licence))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// licenceOf returns the path that the licence of an embedded file would have.
func licenceOf(file string) string {
	stem, _, _ := strings.Cut(path.Base(file), ".")
	return path.Join(path.Dir(file), stem+".LICENSE")
}

func (n notices) addFile(title, file string) error {
	text, err := os.ReadFile(file)
	if err == nil {
		n[title] = string(text)
	}
	return err
}

const preface = `Third-party notices

The postern binary contains the following software and data. The source code of each Go module, including those under
the Mozilla Public License, is available at the module's path, or with "go mod download PATH@VERSION".
`

// renderNotices returns the notices as text. It prints a text that several titles share only once.
func renderNotices(n notices) []byte {
	titles := map[string][]string{}
	var texts []string
	for _, title := range slices.Sorted(maps.Keys(n)) {
		text := strings.TrimRight(n[title], "\r\n")
		if titles[text] == nil {
			texts = append(texts, text)
		}
		titles[text] = append(titles[text], title)
	}
	rule := strings.Repeat("=", 80)
	out := bytes.NewBufferString(preface)
	for _, text := range texts {
		fmt.Fprintf(out, "\n%s\n%s\n%s\n\n%s\n", rule, strings.Join(titles[text], "\n"), rule, text)
	}
	return out.Bytes()
}
