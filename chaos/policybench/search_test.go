package policybench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

func TestRequestsGetPastOtherStatements(t *testing.T) {
	const endpoint = "vpce-01d622316a7df47f9"
	statement := func(effect, path, condition string) string {
		return fmt.Sprintf(`{"Effect":%q,"Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/%s"%s}`, effect, path, condition)
	}
	policyOf := func(statements ...string) *Policy {
		doc, err := policy.Parse([]byte(`{"Statement":[` + strings.Join(statements, ",") + `]}`))
		if err != nil {
			t.Fatal(err)
		}
		f, err := NewPolicy("test", doc, policy.PrivateResourcePolicy)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	allow := statement("Allow", "*", "")
	guard := statement("Deny", "*", `,"Condition":{"StringNotEquals":{"aws:SourceVpce":"`+endpoint+`"}}`)
	admin := statement("Deny", "prod/GET/admin/*", "")
	for name, c := range map[string]struct {
		policies  []*Policy
		unreached []int
	}{
		"the guard is first": {policies: []*Policy{policyOf(allow, guard, admin)}},
		"the guard is last":  {policies: []*Policy{policyOf(allow, admin, guard)}},
		"the guard is new":   {policies: []*Policy{policyOf(allow, admin), policyOf(allow, guard, admin)}},
		"hidden statements": {
			[]*Policy{policyOf(allow, guard, admin, statement("Deny", "prod/GET/admin/a", ""), statement("Allow", "prod/GET/admin/b", ""))},
			[]int{3, 4},
		},
	} {
		queries, err := (&Config{Policies: c.policies}).generateRequests(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		foreign := slices.DeleteFunc(queries, func(q *policy.Query) bool { return contextValue(q, policy.KeySourceVpce) == endpoint })
		if got := c.policies[0].unreached; len(foreign) != 1 || !slices.Equal(got, c.unreached) {
			t.Errorf("%s: %d requests stop at the guard, and %v are unreached; want 1 and %v", name, len(foreign), got, c.unreached)
		}
	}
}

func TestInterruptEndsTheSearchForRequests(t *testing.T) {
	doc, err := policy.Parse([]byte(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*"}}`))
	if err != nil {
		t.Fatal(err)
	}
	f, err := NewPolicy("test", doc, policy.PrivateResourcePolicy)
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if queries, err := (&Config{Policies: []*Policy{f}}).generateRequests(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %d requests and the error %v, want the interruption", len(queries), err)
	}
}
