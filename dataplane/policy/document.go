package policy

// Document is a parsed policy. It keeps the original order and spelling, so
// that it can be printed, checked and explained; Compile turns it into a
// Program that decides requests.
type Document struct {
	src *source
	// version is nil if Version is absent, which means 2008-10-17.
	version    *entry
	id         *entry
	statements []statement
	single     bool // Statement was an object, not a list
	trust      bool // The statements have no Resource, and apply to the role that has the policy.
}

// entry is a string of a document with its position.
type entry struct {
	text   string
	offset int
}

// entries is the value of an element that takes one string or a list.
type entries []entry

type statement struct {
	offset     int
	path       string // Statement, or Statement[i]
	sid        *entry
	deny       bool
	principal  *principals // nil: absent
	action     *element
	resource   *element
	conditions []block
	// hasCondition distinguishes an empty Condition, which is kept, from an absent one.
	hasCondition bool
}

// principals is a Principal or NotPrincipal element.
type principals struct {
	name    string // Principal or NotPrincipal
	negated bool
	offset  int
	anyone  bool // the bare string "*"
	byType  []principalType
	// compiled is filled in by Parse, which has to parse every entry anyway.
	compiled principalSet
}

type principalType struct {
	name   string // AWS, Federated, Service
	values entries
}

// element is an Action, NotAction, Resource or NotResource.
type element struct {
	name    string
	negated bool
	offset  int
	values  entries
}

// block is one operator of a Condition with its keys.
type block struct {
	name   string // as written
	op     operator
	offset int
	keys   []keyValues
}

type keyValues struct {
	name   string // as written
	offset int
	values entries
}

const (
	version2008 = "2008-10-17"
	version2012 = "2012-10-17"
)

// variables reports whether ${...} is a policy variable in this document.
func (d *Document) variables() bool {
	return d.version != nil && d.version.text == version2012
}

// IsTrust reports whether the document is the trust policy of a role.
func (d *Document) IsTrust() bool { return d.trust }

// Statements returns the number of statements.
func (d *Document) Statements() int { return len(d.statements) }

// Sid returns the identifier of statement i, empty if it has none.
func (d *Document) Sid(i int) string {
	if s := d.statements[i].sid; s != nil {
		return s.text
	}
	return ""
}
