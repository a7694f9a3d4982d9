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
	// single is true if the Statement element was a single object rather than a list.
	single bool
	// trust is true for a role's trust policy, whose statements have no Resource because they apply to the
	// role itself.
	trust bool
}

// entry is a string of a document with its position.
type entry struct {
	text   string
	offset int
}

// entries holds the value of a policy element, such as Action, that may be written as one string or as a
// list of strings.
type entries []entry

type statement struct {
	offset int
	// path locates the statement in error messages. It is "Statement" or "Statement[i]".
	path string
	sid  *entry
	deny bool
	// principal is nil if the statement has no Principal or NotPrincipal element.
	principal  *principals
	action     *element
	resource   *element
	conditions []operatorBlock
	// hasCondition distinguishes an empty Condition, which is kept, from an absent one.
	hasCondition bool
}

// principals is a Principal or NotPrincipal element.
type principals struct {
	name    string // Principal or NotPrincipal
	negated bool
	offset  int
	// anyone is true if the element is just the string "*".
	anyone bool
	byType []principalType
	// compiled is the element in the form used for evaluation. Parse builds it, because it has to parse
	// every entry anyway.
	compiled principalSet
}

type principalType struct {
	// name is the principal type: AWS, Federated or Service.
	name   string
	values entries
}

// element is an Action, NotAction, Resource or NotResource.
type element struct {
	name    string
	negated bool
	offset  int
	values  entries
}

// operatorBlock is one operator of a Condition with its keys.
type operatorBlock struct {
	// name is the operator's name as the document spells it.
	name   string
	op     operator
	offset int
	keys   []keyValues
}

type keyValues struct {
	// name is the condition key as the document spells it.
	name   string
	offset int
	values entries
}

const (
	version2008 = "2008-10-17"
	version2012 = "2012-10-17"
)

// supportsVariables reports whether ${...} is a policy variable in this document.
func (d *Document) supportsVariables() bool {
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

// Line returns the line on which statement i begins, counted from 1.
func (d *Document) Line(i int) int {
	line, _ := d.src.position(d.statements[i].offset)
	return line
}
