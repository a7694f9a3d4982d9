package standin

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// DataPrefix distinguishes the type of a data source from that of a resource.
const DataPrefix = "data."

// Record describes a stand-in.
type Record struct {
	// Type is a type such as aws_sqs_queue or data.aws_kms_key.
	Type string
	// Arguments is the resource's configuration as JSON.
	Arguments string
	// ID is real if the resource was refused only in a later step of its creation.
	ID string
	// ARN is empty unless it is made up.
	ARN string
	// Names lists the name, ID and ARN of a type in parentArguments, unless a part of the resource is real.
	Names []string
	// MadeUp lists the attributes that contain made-up values.
	MadeUp []string
	// Errors lists the errors that the stand-in has absorbed.
	Errors []string
	// IsUnsupported is true if Postern lacks the resource, and false if it has only rejected a made-up argument.
	IsUnsupported bool
}

// Store is a directory with one file for each Record. All proxies of a sandbox share it.
type Store string

// fileOf identifies a resource by the strings in its state, because a provider never learns its address.
func (s Store) fileOf(kind string, state object) string {
	identity := maps.Clone(state)
	maps.DeleteFunc(identity, func(_ string, value any) bool { return stringOf(value) == "" })
	// Terraform normalizes Unicode, so only the ID is certain to be stored unchanged.
	if id := identity["id"]; id != nil {
		identity = object{"id": id, "arn": identity["arn"]}
	}
	return filepath.Join(string(s), fmt.Sprintf("%x.json", sha256.Sum256(fmt.Append(nil, kind, identity))))
}

// Find returns the record of a resource with a state, or nil if the resource is real.
func (s Store) Find(kind string, state map[string]any) (*Record, error) {
	if state == nil {
		return nil, nil
	}
	r, err := readRecord(s.fileOf(kind, state))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return r, err
}

// All returns all records, including those of stand-ins that were destroyed.
func (s Store) All() (all []*Record, err error) {
	entries, err := os.ReadDir(string(s))
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), ".json") {
			continue
		}
		r, err := readRecord(filepath.Join(string(s), entry.Name()))
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, err
}

func readRecord(name string) (*Record, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	r := new(Record)
	return r, json.Unmarshal(text, r)
}

func (s Store) save(r *Record, state object) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return writeAtomically(s.fileOf(r.Type, state), text)
}

// writeAtomically replaces a file that other proxies may be reading or writing.
func writeAtomically(name string, content []byte) error {
	temporary := name + rand.Text()
	if err := os.WriteFile(temporary, content, 0o600); err != nil {
		return err
	}
	return os.Rename(temporary, name)
}

// asJSON returns the arguments that are set.
func asJSON(config object) string {
	config = maps.Clone(config)
	maps.DeleteFunc(config, func(_ string, value any) bool { return value == nil })
	// Only an infinite number has no encoding, and no argument accepts one.
	text, _ := json.Marshal(config)
	return string(text)
}
