package stack

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pattern"
)

// deployment is the name of a stack and the text of the template to deploy to it.
type deployment struct{ stack, template string }

var stackName = pattern.Lazy(`^[a-zA-Z][-a-zA-Z0-9]*$`)

// deployments reads a template, or the templates of a directory that cdk synth has written.
func deployments(path, stack string) ([]deployment, error) {
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if info.IsDir() {
		all, err := assembly(path)
		if err != nil {
			return nil, err
		}
		if stack != "" {
			all = slices.DeleteFunc(all, func(d deployment) bool { return d.stack != stack })
		}
		if len(all) == 0 {
			return nil, fmt.Errorf("%s has no stack %s", path, stack)
		}
		return all, nil
	}
	text, err := readTemplate(path)
	if stack == "" {
		stack, _, _ = strings.Cut(filepath.Base(path), ".")
		if err == nil && !stackName().MatchString(stack) {
			err = fmt.Errorf("the file's name %q is not a valid stack name: name it with --stack", stack)
		}
	}
	return []deployment{{stack, text}}, err
}

func readTemplate(path string) (string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	if err := textfile.Check(text); err != nil {
		return "", fmt.Errorf("%s:%w", path, err)
	}
	return string(text), cli.TemplateFile.Check(path, text)
}

// assembly reads a CDK output directory, including the directories of its stages.
func assembly(folder string) ([]deployment, error) {
	var manifest struct {
		Artifacts map[string]struct {
			Type       string
			Properties struct{ TemplateFile, StackName, DirectoryName string }
		}
	}
	name := filepath.Join(folder, "manifest.json")
	err := document.ReadJSON(name, &manifest)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s has no manifest.json: name a template, or the directory that cdk synth writes", folder)
	}
	if err != nil {
		return nil, err
	}
	var all []deployment
	for _, id := range slices.Sorted(maps.Keys(manifest.Artifacts)) {
		artifact := manifest.Artifacts[id]
		p := artifact.Properties
		switch artifact.Type {
		case "aws:cloudformation:stack":
			template, err := readTemplate(filepath.Join(folder, p.TemplateFile))
			if err != nil {
				return nil, err
			}
			p.StackName = cmp.Or(p.StackName, id)
			all = append(all, deployment{p.StackName, template})
		case "cdk:cloud-assembly":
			if !filepath.IsLocal(p.DirectoryName) || filepath.Clean(p.DirectoryName) == "." {
				return nil, fmt.Errorf("%s: the assembly %q is not in a subdirectory: run cdk synth again", name, id)
			}
			nested, err := assembly(filepath.Join(folder, p.DirectoryName))
			if err != nil {
				return nil, err
			}
			all = append(all, nested...)
		}
	}
	return all, nil
}
