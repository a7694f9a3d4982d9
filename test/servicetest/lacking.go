package servicetest

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/posternhq/postern/controlplane/api/constraint"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// LackingMember is a member of a request that AWS has and Postern lacks.
type LackingMember struct {
	Method protoreflect.MethodDescriptor
	// Path leads from the request to the member.
	Path []protoreflect.FieldDescriptor
}

// Field returns the member itself.
func (l LackingMember) Field() protoreflect.FieldDescriptor { return l.Path[len(l.Path)-1] }

// WantRefused checks that a request is refused because of the member. via names the way by which the request came.
func (l LackingMember) WantRefused(t *testing.T, via string, request proto.Message) {
	t.Helper()
	err := constraint.Validate(fmt.Sprintf("/%s/%s", l.Method.Parent().FullName(), l.Method.Name()), request)
	if want := constraint.LackingError(l.Field()); err == nil || err.Error() != want.Error() {
		t.Errorf("%s through %s: got %v, want %v", l.Method.Name(), via, err, want)
	}
}

// LackingMembers returns the lacking members of all AWS requests that the test binary knows, at any depth.
func LackingMembers(t *testing.T) []LackingMember {
	t.Helper()
	var all []LackingMember
	for file := range protoregistry.GlobalFiles.RangeFiles {
		for i := range file.Services().Len() {
			if !proto.HasExtension(file.Services().Get(i).Options(), awsv1.E_Protocol) {
				continue
			}
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				all = append(all, lackingIn(methods.Get(j), methods.Get(j).Input(), nil)...)
			}
		}
	}
	if len(all) == 0 {
		t.Fatal("found no lacking member")
	}
	return all
}

func lackingIn(method protoreflect.MethodDescriptor, m protoreflect.MessageDescriptor, above []protoreflect.FieldDescriptor) []LackingMember {
	var all []LackingMember
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		path := append(slices.Clone(above), f)
		switch {
		case constraint.IsLacking(f):
			all = append(all, LackingMember{method, path})
		case f.Message() != nil && !slices.Contains(above, f):
			all = append(all, lackingIn(method, f.Message(), path)...)
		}
	}
	return all
}
