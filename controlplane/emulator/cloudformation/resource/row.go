package resource

// row describes how to create, update and delete the resources of one CloudFormation type. The defaults
// follow from AWS's naming: AWS::EC2::Subnet uses EC2's operations CreateSubnet, UpdateSubnet and
// DeleteSubnet. Each request is filled with the properties that match its field names. See step.go.
type row struct {
	// id names the field by which the service's requests identify a resource of this type. If id is empty,
	// requests identify the resource by its name (see the field name).
	id string
	// ref is the format of the value that Ref returns, for types where that is not the resource's ID.
	// Placeholders in braces stand for a property or a response field, as in {Property} and
	// {response_member}.
	ref string
	// noun is the type's name in operation names, if it differs from the last part of the resource type.
	noun string
	// name is the property that holds the resource's name. If the template omits that property, a name is
	// generated. The field longest limits the generated name's length.
	name    string
	longest int
	// lower is true if names must be in lower case.
	lower bool
	// alphanumeric is true if names can have only letters and digits.
	alphanumeric bool
	// reserved is a prefix that names must not have. It ends in a hyphen.
	reserved string
	// scoped is true if names are unique only within a parent resource.
	scoped bool
	// iam is true if a stack with this type requires an IAM capability.
	iam bool
	// tag is the ResourceType by which EC2's TagSpecifications refer to this type.
	tag string
	// read names the operation that describes a resource of this type. The name may be followed by a space
	// and the response field that holds the description. If read is empty, the type supports neither import
	// nor drift detection.
	read string
	// sole is true if a resource cannot exist beside its replacement, so an update deletes it first.
	sole bool
	// put is true if the resource is only a setting of another resource, so that creating it overwrites any
	// existing value instead of failing.
	put bool
	// wait is true if creation and deletion continue after the service has responded.
	wait bool
	// partial is true if Postern refuses some resources of this type, which a stack that skips unknown types
	// skips too.
	partial bool
	// elsewhere is true if another server that provides the service gets the resource, and judges its properties.
	elsewhere bool
	// idle lists the properties that Postern accepts but that have no effect. The stack's events tell the
	// user about them.
	idle []string
	// allIdle means that no property has an effect, except the name, the tags and those in apart.
	allIdle bool
	// usual holds default values for request members that a template may omit.
	usual values

	// create, update and remove, if not nil, replace the default operations.
	create, update, remove func(*Step)
	// begin and finish, if not nil, run before and after each update, including the update that completes a
	// creation.
	begin, finish func(*Step)
	// apart lists the properties that need their own API calls, because the create and update operations do
	// not set them.
	apart []separate
}

// separate describes a property that is set separately from the rest of its resource.
type separate struct {
	property string
	// set and unset name the operations that add and remove a value of the property. For a list, they are
	// called once per element. If set is empty, the property is either handled by one of the resource
	// type's custom functions or ignored.
	set, unset string
	// member names the request field that receives the property's value. It defaults to the property's
	// name. If the request has no such field, the value's own fields are copied into the request instead.
	member string
}
