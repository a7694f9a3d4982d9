package policybench

import (
	"encoding/json"
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/display/wording"
)

// statementList is a policy that has been taken apart, so that other policies can be built from its statements.
type statementList struct {
	Version   string            `json:"Version,omitempty"`
	Statement []json.RawMessage `json:"Statement"`
}

func (f *Policy) split() (list statementList, err error) {
	var whole struct {
		Version   string          `json:"Version"`
		Statement json.RawMessage `json:"Statement"`
	}
	if err := json.Unmarshal(f.text, &whole); err != nil {
		return list, err
	}
	list.Version = whole.Version
	if json.Unmarshal(whole.Statement, &list.Statement) != nil {
		list.Statement = []json.RawMessage{whole.Statement}
	}
	return list, nil
}

// only returns a policy that consists of the statements at some positions.
func (l statementList) only(positions ...int) (*policy.Document, error) {
	part := statementList{Version: l.Version}
	for _, i := range positions {
		part.Statement = append(part.Statement, l.Statement[i])
	}
	text, err := json.Marshal(part)
	if err != nil {
		return nil, err
	}
	return policy.ParseGeneral(text)
}

// compilePart compiles some statements of a list as a policy of the same kind as f.
func (f *Policy) compilePart(list statementList, positions ...int) (*policy.Program, error) {
	doc, err := list.only(positions...)
	if err != nil {
		return nil, err
	}
	return f.compileDocument(doc)
}

// variablesOf returns the keys of the policy variables in a statement.
func variablesOf(doc *policy.Document, statement int) (keys []string) {
	var patterns [][]policy.Piece
	for _, condition := range doc.View(statement).Conditions {
		patterns = append(patterns, condition.Patterns()...)
	}
	for _, resource := range doc.ResourcePatterns(statement) {
		patterns = append(patterns, resource.Parts...)
	}
	for _, piece := range slices.Concat(patterns...) {
		if piece.Kind == policy.PieceVariable {
			keys = append(keys, piece.Key)
		}
	}
	return keys
}

// nameStatements lists the first of some statements.
func (f *Policy) nameStatements(positions []int) string {
	const maxListed = 5
	var names []string
	for _, i := range positions {
		names = append(names, wording.Statement(i, f.doc.Sid(i)))
	}
	return progress.Names(names, maxListed)
}
