// Package project reads the files that describe a team's system, and brings that system up on a cluster.
//
// A file is an OpenAPI definition, a CloudFormation or SAM template, or a project such as postern.yaml. Read finds every
// mistake that needs no cluster. Up is an ordinary client of the cluster; its caller runs the deployment commands and
// owns the servers' processes.
package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/apifile"
	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pattern"
)

// DefaultFile is the project that `postern run` reads if it gets no file.
const DefaultFile = "postern.yaml"

// Files is the content of a command's files.
type Files struct {
	// From names the place where the user's program runs, or is empty.
	From string

	steps   []step
	servers []server
	// endpoints lists the IDs of the VPC endpoints that the definitions name.
	endpoints []string
}

// HasServers reports whether a project has a server. f may be nil.
func (f *Files) HasServers() bool { return f != nil && len(f.servers) > 0 }

// step is a part of the system that is deployed before the servers start.
type step interface {
	apply(context.Context, *start) error
}

// server is an entry under a project's key servers.
type server struct {
	name, run, targetGroup  string
	port                    uint16
	subnets, securityGroups []string
	// dir is the project's directory.
	dir string
	// position is the file and the line of the entry.
	position string
}

// Read reads files in their order, and fills in their placeholders.
func Read(names []string, values *apifile.Values) (*Files, error) {
	r := reader{Files: &Files{}, values: values}
	for _, name := range names {
		if err := r.read(name, true); err != nil {
			return nil, err
		}
	}
	return r.Files, nil
}

type reader struct {
	*Files
	values *apifile.Values
}

func (r reader) read(name string, mayBeProject bool) error {
	text, err := textfile.Read(name)
	if err != nil {
		return err
	}
	if text, err = r.values.Fill(text, textfile.MaxBytes); err == nil {
		err = r.parse(name, text, mayBeProject)
	}
	if at, ok := errors.AsType[*document.Error](err); ok {
		return fmt.Errorf("%s:%d:%d: %s", name, at.Line, at.Column, at.Message)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func (r reader) parse(name string, text []byte, mayBeProject bool) error {
	root, err := document.ParseLax(text, textfile.MaxBytes)
	switch {
	case err != nil:
		return err
	case root.Get("openapi") != nil || root.Get("swagger") != nil:
		return r.addDefinition(name, text, root)
	case root.Get("Resources") != nil || root.Get("AWSTemplateFormatVersion") != nil:
		return r.addTemplate(name, text, root)
	case !mayBeProject:
		return errors.New("load takes only OpenAPI definitions and CloudFormation or SAM templates")
	}
	// A project follows the stricter rules, which refuse a repeated key.
	if root, err = document.Parse(text, textfile.MaxBytes); err != nil {
		return err
	}
	return r.addProject(name, root)
}

func (r reader) addProject(name string, root *document.Value) error {
	if err := checkKeys(root, "a project", "load", "deploy", "from", "servers"); err != nil {
		return err
	}
	dir, err := filepath.Abs(filepath.Dir(name))
	if err != nil {
		return err
	}
	loaded, loadErr := texts(root, "load")
	command, deployErr := text(root, "deploy")
	from, fromErr := text(root, "from")
	if err := cmp.Or(loadErr, deployErr, fromErr); err != nil {
		return err
	}
	r.From = cmp.Or(from, r.From)
	for _, file := range loaded {
		if !filepath.IsAbs(file) {
			file = filepath.Join(filepath.Dir(name), file)
		}
		if err := r.read(file, false); err != nil {
			return root.Get("load").Errorf("%v", err)
		}
	}
	if command != "" {
		r.steps = append(r.steps, Deployment{File: name, Dir: dir, Command: command})
	}
	servers := root.Get("servers")
	if servers.IsNull() {
		return nil
	}
	if servers.Kind != document.Map {
		return servers.Errorf("servers must map each server's name to its keys, as in `orders: {run: node orders.js}`")
	}
	for _, entry := range servers.Fields {
		s, err := r.parseServer(entry)
		if err != nil {
			return err
		}
		s.dir = dir
		s.position = fmt.Sprintf("%s:%d", name, entry.At.Line)
		r.servers = append(r.servers, s)
	}
	return nil
}

var serverName = pattern.Lazy(`^[a-z0-9]([a-z0-9_.-]{0,61}[a-z0-9])?$`)

func (r reader) parseServer(entry document.Field) (s server, err error) {
	s.name = entry.Key
	isTaken := func(other server) bool {
		return other.name == s.name || fault.IsReplicaName(s.name, other.name) || fault.IsReplicaName(other.name, s.name)
	}
	switch {
	case !serverName().MatchString(s.name):
		return s, entry.At.Errorf("a server's name consists of lower-case letters, digits and hyphens, such as orders")
	case fault.IsOwnName(s.name):
		return s, entry.At.Errorf("the name %s selects Postern's own processes; choose another", s.name)
	case slices.ContainsFunc(r.servers, isTaken):
		return s, entry.At.Errorf("the name %s clashes with another server or one of its replicas", s.name)
	}
	keys := entry.Value
	if err := checkKeys(keys, "a server", "run", "port", "subnets", "security-group", "target-group"); err != nil {
		return s, err
	}
	var runErr, subnetsErr, groupsErr, targetErr error
	s.run, runErr = text(keys, "run")
	s.subnets, subnetsErr = texts(keys, "subnets")
	s.securityGroups, groupsErr = texts(keys, "security-group")
	s.targetGroup, targetErr = text(keys, "target-group")
	if err := cmp.Or(runErr, subnetsErr, groupsErr, targetErr); err != nil {
		return s, err
	}
	if s.run == "" {
		return s, entry.At.Errorf("the server %s needs the key run, with the shell command that starts it", s.name)
	}
	if given := keys.Get("port"); given != nil {
		port, err := strconv.ParseUint(given.Text, 10, 16)
		if err != nil || port == 0 {
			return s, given.Errorf("port must be a number from 1 to 65535")
		}
		s.port = uint16(port)
	}
	return s, nil
}

func checkKeys(v *document.Value, what string, known ...string) error {
	if v.Kind != document.Map {
		return v.Errorf("%s must be a map with the keys %s", what, strings.Join(known, ", "))
	}
	for _, field := range v.Fields {
		if slices.Contains(known, field.Key) {
			continue
		}
		nearest := slices.MinFunc(known, func(a, b string) int {
			return lookalike.EditDistance(field.Key, a) - lookalike.EditDistance(field.Key, b)
		})
		return field.At.Errorf("%s has no key %q; the nearest is %s, and its keys are %s",
			what, field.Key, nearest, strings.Join(known, ", "))
	}
	return nil
}

// text returns the scalar under a key, or "" if the key is missing.
func text(of *document.Value, key string) (string, error) {
	v := of.Get(key)
	if v.IsNull() {
		return "", nil
	}
	if v.Kind == document.Map || v.Kind == document.List {
		return "", v.Errorf("%s must be one text; put it in quotes if it contains a colon or begins with a bracket", key)
	}
	return v.Text, nil
}

// texts returns the list under a key. A scalar is a list of one.
func texts(of *document.Value, key string) (all []string, err error) {
	v := of.Get(key)
	if v.IsNull() {
		return nil, nil
	}
	items := []*document.Value{v}
	if v.Kind == document.List {
		items = v.Items
	}
	for _, item := range items {
		if item.IsNull() || item.Text == "" {
			return nil, item.Errorf("%s must be a name or a list of names", key)
		}
		all = append(all, item.Text)
	}
	return all, nil
}
