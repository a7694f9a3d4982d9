package awshttp

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// identifierWords are the last words of the names of fields that identify a resource.
var identifierWords = []string{"id", "ids", "name", "names", "arn"}

// addLookalikeCharacterHint adds a hint to an error if an identifier in the request contains a character that typically
// comes from copy and paste, such as a zero-width space. Without the hint, the error would quote an
// identifier that looks correct.
func addLookalikeCharacterHint(e *apierr.Error, request protoreflect.Message) *apierr.Error {
	fields := request.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		for _, value := range identifierValues(request, field) {
			if c, found := lookalike.Misplaced(value); found {
				explained := *e
				explained.Message += fmt.Sprintf(" (Postern: %s contains %s)", field.JSONName(), c)
				return &explained
			}
		}
	}
	return e
}

// identifierValues returns the values of a field if the field identifies resources, and nil otherwise.
func identifierValues(request protoreflect.Message, field protoreflect.FieldDescriptor) []string {
	name := string(field.Name())
	lastWord := name[strings.LastIndexByte(name, '_')+1:]
	if field.Kind() != protoreflect.StringKind || !slices.Contains(identifierWords, lastWord) {
		return nil
	}
	if !field.IsList() {
		return []string{request.Get(field).String()}
	}
	list := request.Get(field).List()
	values := make([]string, list.Len())
	for i := range values {
		values[i] = list.Get(i).String()
	}
	return values
}
