package release

import (
	"compress/gzip"
	"fmt"
	"io"
	"os"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// ReadProtocols reads the released .proto files from a compressed buf image.
func ReadProtocols(image string) (*protoregistry.Files, error) {
	f, err := os.Open(image)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, err := gzip.NewReader(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", image, err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", image, err)
	}
	// A buf image is a FileDescriptorSet with additional fields.
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(data, &set); err != nil {
		return nil, fmt.Errorf("%s: %w", image, err)
	}
	return protodesc.NewFiles(&set)
}

// CompareRoutes returns the breaking changes to the names that AWS clients use: the paths of operations and the names
// of members. These names are options in the .proto files, which `buf breaking` does not compare.
func CompareRoutes(released, current *protoregistry.Files) (differences []string) {
	differ := func(d protoreflect.Descriptor, was, is any) {
		differences = append(differences, fmt.Sprintf("%s: was {%v} and is {%v}", d.FullName(), was, is))
	}
	released.RangeFiles(func(file protoreflect.FileDescriptor) bool {
		for s := range each(file.Services()) {
			now, _ := current.FindDescriptorByName(s.FullName())
			if was, is := option(s, awsv1.E_Protocol), option(now, awsv1.E_Protocol); !proto.Equal(was, is) {
				differ(s, was, is)
			}
			for m := range each(s.Methods()) {
				now, _ := current.FindDescriptorByName(m.FullName())
				if was, is := option(m, annotations.E_Http), option(now, annotations.E_Http); !proto.Equal(was, is) {
					differ(m, was, is)
				}
			}
		}
		for m := range messages(file.Messages()) {
			for f := range each(m.Fields()) {
				now, _ := current.FindDescriptorByName(f.FullName())
				if was, is := names(f), names(now); !proto.Equal(was, is) {
					differ(f, was, is)
				}
			}
		}
		return true
	})
	return differences
}

type list[D any] interface {
	Len() int
	Get(i int) D
}

func each[D any](l list[D]) func(yield func(D) bool) {
	return func(yield func(D) bool) {
		for i := range l.Len() {
			if !yield(l.Get(i)) {
				return
			}
		}
	}
}

// messages returns the messages in l, including nested messages.
func messages(l protoreflect.MessageDescriptors) func(yield func(protoreflect.MessageDescriptor) bool) {
	return func(yield func(protoreflect.MessageDescriptor) bool) {
		for m := range each(l) {
			if !yield(m) {
				return
			}
			for inner := range messages(m.Messages()) {
				if !yield(inner) {
					return
				}
			}
		}
	}
}

// option returns an option of a descriptor, or nil. A removed descriptor has no options; `buf breaking` reports the
// removal.
func option(d protoreflect.Descriptor, name protoreflect.ExtensionType) proto.Message {
	if d == nil || !proto.HasExtension(d.Options(), name) {
		return nil
	}
	return proto.GetExtension(d.Options(), name).(proto.Message)
}

// names returns the options that determine how a member is encoded, without the options that validate its value.
func names(d protoreflect.Descriptor) proto.Message {
	m, _ := option(d, awsv1.E_Member).(*awsv1.Member)
	return &awsv1.Member{
		Query:  m.GetQuery(),
		Xml:    m.GetXml(),
		Item:   m.GetItem(),
		Flat:   m.GetFlat(),
		Always: m.GetAlways(),
		Header: m.GetHeader(),
	}
}
