package diff_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy/diff"
)

// Each statement allows its own path from one network. A statement whose network changes needs an example in both directions.
func TestEachChangedStatementHasAnExample(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var before, after []string
		var want []int
		for i := range 1 + random.IntN(8) {
			statement := fmt.Sprintf(`{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/prod/GET/p%d/*",
				"Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}`, i)
			before = append(before, statement)
			switch random.IntN(3) {
			case 0:
				statement = strings.Replace(statement, "192.0.2", "198.51.100", 1)
				want = append(want, i)
			case 1:
				statement = strings.Replace(statement, `"192.0.2.0/24"`, `["192.0.2.0/25", "192.0.2.128/25"]`, 1)
			}
			after = append(after, statement)
		}
		policyOf := func(statements []string) []byte {
			return []byte(`{"Version": "2012-10-17", "Statement": [` + strings.Join(statements, ",") + "]}")
		}
		options := diff.Options{Under: "arn:aws:execute-api:us-west-2:123456789012:abcde12345/", EachStatement: true}
		r := compare(t, policyOf(before), policyOf(after), options)
		for name, first := range map[string]*diff.Witness{"newly_allowed": r.NewlyAllowed, "newly_denied": r.NewlyDenied} {
			var got []int
			for _, w := range append(r.More[name], first) {
				if w != nil {
					got = append(got, max(w.Old.Statement, w.New.Statement))
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) || r.MayHaveMore {
				t.Errorf("seed %d, %s: got examples of the statements %v, want %v", seed, name, got, want)
			}
		}
	}
}
