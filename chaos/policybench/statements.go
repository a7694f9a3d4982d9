package policybench

import (
	"encoding/json"

	"github.com/posternhq/postern/dataplane/policy"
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
