// Package mark records what Postern does with every field and attribute that it accepts. A field has one of these marks:
//
//   - It is effective: Postern uses the field as AWS does.
//   - It is refused: a request fails if it needs anything but the field's default behaviour.
//   - It is irrelevant: the field cannot change the outcome of a request to an API, here or on AWS.
//   - It is a gap: the field can change an outcome on AWS, and Postern lacks that behaviour. A field that is
//     implemented in part is both effective and a gap.
//
// TestEveryFieldIsMarked fails for a field without a mark. `postern warnings`, the doubts of gates, the warnings in
// responses and the tables in docs/reference/gaps.md all come from the marks.
package mark

//go:generate go test -run TestManual . -update

import (
	"slices"
	"strings"
)

// Holder names what contains a field: a message of the service's protobuf package, a resource type of CloudFormation,
// or one of the constants below.
type Holder string

const (
	// Requests stands for all requests of a service, and for the resources that its patch operations change. The
	// fields of a message that is nested in a request are listed under that message's own name.
	Requests Holder = "requests"
	// Attributes stands for the attributes of load balancers, listeners and target groups.
	Attributes Holder = "attributes"
	// BucketSettings stands for the documents that configure a bucket, such as its policy.
	BucketSettings Holder = "bucket settings"
	// Headers stands for the headers of S3's uploads, copies and CreateBucket, in lower case.
	Headers Holder = "headers"
)

// Fields lists the names of fields by their holders. White space separates the names. If a field that contains a
// message is not effective, its mark also applies to the fields of that message.
type Fields map[Holder]string

// Contains reports whether a field is listed.
func (f Fields) Contains(holder Holder, name string) bool {
	return slices.Contains(strings.Fields(f[holder]), name)
}

// Service holds the marks of one AWS service.
type Service struct {
	// Title is the service's name in the manual.
	Title string
	// Package is the name of the service's protobuf package, such as "ec2" for postern.ec2.v1.
	Package string

	Effective  Fields
	Refused    Fields
	Irrelevant []Setting
	Gaps       []Setting
}

// Setting is a feature of AWS that is irrelevant or a gap.
type Setting struct {
	// Name identifies the setting in messages and in the manual. The first word of a gap's name is the name
	// of its doubt.
	Name string
	// Consequence says what Postern does instead of what AWS does.
	Consequence string
	Fields      Fields
	// Used finds the stored messages that rely on the setting, whether by a chosen value or by a default. An irrelevant
	// setting needs it only if the response to a write should mention the setting.
	Used Condition
	// Kind is set instead of Name, Consequence and Used if finding the gap takes more than one record. Package
	// leniency finds such gaps.
	Kind Kind
	// Routine is true for a gap that limits every result alike, or that cannot concern a simulated client. Such a gap
	// is no reason to doubt a particular result.
	Routine bool
}

// Services holds the marks of all services, in the order of the manual.
var Services = []*Service{
	&apiGateway, &apiGatewayV2, &ec2, &loadBalancing, &certificateManager, &iam, &sts, &route53, &resolver,
	&cloudFormation, &cloudControl, &lambda, &s3, &resourceAccessManager, &systemsManager, &cloudWatch, &logs, &ecr,
}

// IsIrrelevant reports whether a property of a resource type is irrelevant to requests. Dots separate the parts of a nested
// property's name. A property that a stack does not apply is a gap unless it has this mark.
func IsIrrelevant(resourceType, property string) bool {
	return slices.ContainsFunc(Services, func(s *Service) bool { return s.isIrrelevant(Holder(resourceType), property) })
}

func (s *Service) isIrrelevant(holder Holder, name string) bool {
	return slices.ContainsFunc(s.Irrelevant, func(setting Setting) bool { return setting.Fields.Contains(holder, name) })
}
