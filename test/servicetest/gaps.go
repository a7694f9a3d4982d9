package servicetest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/service"
)

// WantGaps checks that no field of the stored messages is silently ignored. Each field must be listed in
// effective (Postern implements it), in descriptive (it has no effect on AWS either), or in table (a known
// gap). Each line of effective and descriptive contains a message name followed by field names. An
// effective field must also be read by one of the packages in readers, below the directory root.
func WantGaps(t *testing.T, table *service.Gaps, root, effective, descriptive string, readers []string, stored ...proto.Message) {
	t.Helper()
	source := sourceOf(t, root, readers)
	effects, describes := fieldSet(effective), fieldSet(descriptive)
	unseen := map[protoreflect.FullName]bool{}
	for name := range table.Rows {
		unseen[name] = true
	}
	seen := map[protoreflect.FullName]bool{}
	var walk func(protoreflect.MessageDescriptor)
	walk = func(m protoreflect.MessageDescriptor) {
		if seen[m.FullName()] || m.ParentFile().Package() == "postern.aws.v1" {
			// Do not descend into the wrapper messages of aws.v1, which count as plain values.
			return
		}
		seen[m.FullName()] = true
		for i := range m.Fields().Len() {
			fd := m.Fields().Get(i)
			name := string(m.Name()) + "." + string(fd.Name())
			delete(unseen, fd.FullName())
			_, gap := table.Rows[fd.FullName()]
			switch {
			case effects[name]:
				if !regexp.MustCompile(`\.(Get)?` + camel(string(fd.Name())) + `\b`).MatchString(source) {
					t.Errorf("%s is said to have an effect, but none of %v reads it", name, readers)
				}
			case !gap && !describes[name]:
				t.Errorf("%s is stored: does it have an effect? If not, add it to the table of gaps", name)
			}
			delete(effects, name)
			delete(describes, name)
			if fd.IsMap() {
				fd = fd.MapValue()
			}
			if fd.Message() != nil {
				walk(fd.Message())
			}
		}
	}
	for _, m := range stored {
		walk(m.ProtoReflect().Descriptor())
	}
	for name := range unseen {
		t.Errorf("the table of gaps has %s, which is not stored", name)
	}
	for name := range effects {
		t.Errorf("%s is not stored", name)
	}
	for name := range describes {
		t.Errorf("%s is not stored", name)
	}
}

func fieldSet(lines string) map[string]bool {
	set := map[string]bool{}
	for line := range strings.Lines(lines) {
		words := strings.Fields(line)
		for i := 1; i < len(words); i++ {
			set[words[0]+"."+words[i]] = true
		}
	}
	return set
}

// camel returns the Go name of a field.
func camel(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

func sourceOf(t *testing.T, root string, folders []string) string {
	t.Helper()
	var all strings.Builder
	for _, folder := range folders {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			all.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}
