package awshttp

import (
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// TestRequestMembersAreKnown fails for a member that AWS's requests have and Postern's requests lack. A
// client that sent the member would get a successful response and never learn that the member was dropped.
// The services that are not listed here return UnknownParameter.
func TestRequestMembersAreKnown(t *testing.T) {
	text, err := os.ReadFile("../../../internal/aws/awsmodel/requests.txt")
	if err != nil {
		t.Fatal(err)
	}
	requests := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] != "#" {
			requests[words[0]+" "+words[1]] = words[2:]
		}
	}
	for _, row := range serviceSpecs {
		desc := row.file.Services().Get(0)
		if kind := protocolOfService(desc).GetKind(); kind == awsv1.Protocol_KIND_QUERY || kind == awsv1.Protocol_KIND_EC2_QUERY {
			continue
		}
		methods := desc.Methods()
		for i := range methods.Len() {
			m := methods.Get(i)
			operation := row.id + " " + string(m.Name())
			members, found := requests[operation]
			// Health check sources are newer than the botocore release from which requests.txt comes.
			isNewer := row.id == "route53" && strings.Contains(operation, "Source")
			if !found && !isNewer {
				t.Errorf("requests.txt lacks %s", operation)
			}
			for _, path := range members {
				if path == "parameters" {
					continue // a map of other members in the query
				}
				if operation == "acm RequestCertificate" && path == "ManagedBy" {
					continue // only CloudFront sets it
				}
				if !hasMember(m.Input(), strings.Split(path, ".")) {
					t.Errorf("%s: %s is dropped in silence", operation, path)
				}
			}
		}
	}
}

func hasMember(desc protoreflect.MessageDescriptor, path []string) bool {
	if len(path) == 0 {
		return true
	}
	if desc == nil {
		return false
	}
	s := messageShapeOf(desc)
	if s.inner != nil {
		return hasMember(messageOf(s.inner.desc), path)
	}
	for _, m := range s.unimplemented {
		if m.json == path[0] || m.xml == path[0] {
			return true
		}
	}
	// A list may have a message of its own.
	if len(s.members) == 1 && s.members[0].flat && hasMember(messageOf(s.members[0].desc), path) {
		return true
	}
	for _, members := range [][]*member{s.members, s.headers, s.inQuery} {
		for _, m := range members {
			if m.json == path[0] || m.xml == path[0] || m.header == path[0] {
				return hasMember(messageOf(m.desc), path[1:])
			}
		}
	}
	return false
}

// messageOf returns the message in a field, a list or the values of a map, or nil.
func messageOf(fd protoreflect.FieldDescriptor) protoreflect.MessageDescriptor {
	if fd.IsMap() {
		return fd.MapValue().Message()
	}
	return fd.Message()
}
