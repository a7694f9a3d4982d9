package check

import (
	"testing"

	"github.com/posternhq/postern/chaos/history"
)

// An edge can apply a policy before the policy's writer has received the response. An observation at that
// moment proves nothing and must not be remembered.
func TestEarlyLook(t *testing.T) {
	c := New(Config{})
	for _, l := range []history.Line{
		{Kind: history.Write, Key: "policy/x", Value: history.Allowed, Version: 10, Call: 1, Return: 2, Outcome: history.OK},
		{Kind: history.Fault, Key: "1", Value: "links edge1 nodes cut", Members: []string{"edge1"}, Call: 3, Return: 3},
		{Kind: history.Enter, Target: "edge1", Key: "policy/x", Value: history.Denied, Version: 12, Call: 5, Return: 6, Outcome: history.OK},
	} {
		c.Add(l)
	}
	if v := c.Verdict(4); v.Result == Violated {
		t.Errorf("while the write is under way: %s", v.Why)
	}
	c.Add(history.Line{Kind: history.Write, Key: "policy/x", Value: history.Denied, Version: 12, Call: 4, Return: 7, Outcome: history.OK})
	if v := c.Verdicts()[3]; v.Result == Violated {
		t.Errorf("at the end: %s", v.Why)
	}

	c.Add(history.Line{Kind: history.Enter, Target: "edge1", Key: "policy/x", Value: history.Allowed, Version: 13, Call: 8, Return: 9, Outcome: history.OK})
	if v := c.Verdicts()[3]; v.Result != Violated {
		t.Errorf("version 13 decides by the policy of version 10: %s", v.Result)
	}
}
