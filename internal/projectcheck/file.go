package projectcheck

import (
	"bytes"
	"strings"

	"go.yaml.in/yaml/v3"
)

// File says who can call what, by the names of the stages. A caller that is not listed can call nothing.
type File map[string]*stageEntry

type stageEntry struct {
	// Public is true for a regional or an edge-optimized API.
	Public  bool                    `yaml:"public,omitempty"`
	Methods []string                `yaml:"methods"`
	Callers map[string]*callerEntry `yaml:"callers"`
	// Statements has the same meaning as in Stage.
	Statements []string `yaml:"statements,omitempty"`
}

// callerEntry holds a caller's access by method. The key allMethods stands for the methods that have no key of their own,
// and the key namesKey holds the host names if they differ from the default.
type callerEntry map[string]string

const (
	allMethods  = "all methods"
	namesKey    = "by"
	defaultName = "default name"
	noAccess    = "no access"
)

// words holds the term for each verdict with which some requests may get through.
var words = map[string]string{
	"allowed":           "allowed",
	"backend-fails":     "allowed",
	"needs-credentials": "with credentials",
	"partial":           "some requests",
	"possible":          "possibly",
	"partly-checked":    "not judged",
	"unchecked":         "not judged",
	"unknown":           "not judged",
}

// MarshalYAML writes a caller with the same access to all methods on one line.
func (c *callerEntry) MarshalYAML() (any, error) {
	if access := (*c)[allMethods]; len(*c) == 1 && access != "" {
		return access, nil
	}
	return map[string]string(*c), nil
}

// FileOf returns the access that a report shows.
func FileOf(r *Report) File {
	file := File{}
	for _, s := range r.Stages {
		entry := &stageEntry{Public: !s.Private, Methods: Abbreviate(s.Methods), Callers: map[string]*callerEntry{}, Statements: s.Statements}
		for _, a := range s.Access {
			if words[a.Verdict] != "" {
				entry.add(a, len(s.Methods))
			}
		}
		file[s.Name] = entry
	}
	return file
}

func (s *stageEntry) add(a Access, methods int) {
	if s.Callers[a.Caller] == nil {
		s.Callers[a.Caller] = &callerEntry{}
	}
	c := *s.Callers[a.Caller]
	keys := Abbreviate(a.Methods)
	if len(a.Methods) == methods {
		keys = []string{allMethods}
	}
	for _, key := range keys {
		c[key] = words[a.Verdict]
	}
	if names := strings.Join(a.Names, ", "); names != "" && names != defaultName {
		c[namesKey] = names
	}
}

const header = `# Who can call what. A caller that is not listed has no access.
# Written by postern check --save FILE, and compared by postern check --expect FILE.
`

// Marshal returns the file's text.
func (f File) Marshal() ([]byte, error) {
	text := bytes.NewBufferString(header)
	encoder := yaml.NewEncoder(text)
	encoder.SetIndent(2)
	if err := encoder.Encode(f); err != nil {
		return nil, err
	}
	err := encoder.Close()
	return text.Bytes(), err
}
