package console

import (
	"strings"
	"testing"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Only the lines of the deciding statement are marked.
func TestDecidingLines(t *testing.T) {
	const document = "{\n  \"Statement\": [\n    {\"Sid\": \"a}\"}, {\n      \"Sid\": \"é\"\n    },\n    {}\n  ]\n}"
	for _, tt := range []struct {
		p      *edgev1.PolicyEvidence
		marked string // the numbers of the lines
		by     string
	}{
		{&edgev1.PolicyEvidence{Statement: 0, Sid: "a}"}, "3", "by statement 0 (a})"},
		{&edgev1.PolicyEvidence{Statement: 1}, "345", "by statement 1"},
		{&edgev1.PolicyEvidence{Statement: 2}, "6", "by statement 2"},
		{&edgev1.PolicyEvidence{Statement: -1}, "", "because no statement applies"},
		{&edgev1.PolicyEvidence{Statement: -1, Unexplained: "this policy is missing"}, "", ""},
	} {
		tt.p.Document = document
		tt.p.Explanation = []byte(`{"statements": [{"line": 3, "column": 5}, {"line": 3, "column": 19}, {"line": 6, "column": 5}]}`)
		e := evidenceOf(tt.p)
		marked := ""
		for _, l := range e.Lines {
			if l.Decides {
				marked += string(rune('0' + l.Number))
			}
			if l.First != (l.Decides && strings.HasPrefix(tt.marked, string(rune('0'+l.Number)))) {
				t.Errorf("statement %d: line %d is first: %v", tt.p.GetStatement(), l.Number, l.First)
			}
		}
		if marked != tt.marked || e.DecidedBy() != tt.by || len(e.Lines) != 8 {
			t.Errorf("statement %d: lines %q of %d, %q; want %q, %q", tt.p.GetStatement(), marked, len(e.Lines), e.DecidedBy(), tt.marked, tt.by)
		}
	}
}
