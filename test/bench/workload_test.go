package bench

import (
	"fmt"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/workload"
	"github.com/posternhq/postern/test/policytest"
	"github.com/posternhq/postern/test/reference"
)

// prepared returns a workload that is ready for evaluation.
func prepared(t *testing.T, name string) (*workload.Workload, *policy.Program, []*policy.Request) {
	t.Helper()
	w, err := workload.New(name)
	if err != nil {
		t.Fatal(err)
	}
	doc, err := policy.Parse(w.Document)
	if err != nil {
		t.Fatal(err)
	}
	prog, err := policy.Compile(doc)
	if err != nil {
		t.Fatal(err)
	}
	requests, err := policytest.Requests(w.Queries)
	if err != nil {
		t.Fatal(err)
	}
	return w, prog, requests
}

// TestWorkloadsAreWhatTheySay checks that the queries are distinct, that about half of them are allowed, and that
// together they cover every statement.
func TestWorkloadsAreWhatTheySay(t *testing.T) {
	for _, name := range workload.Names() {
		t.Run(name, func(t *testing.T) {
			w, prog, requests := prepared(t, name)
			doc := prog.Document()
			if name == "W1" || name == "W2" { // The other workloads exceed the size limit of an API's policy.
				if problems, warnings := doc.Validate(policy.PrivateResourcePolicy); len(problems)+len(warnings) > 0 {
					t.Errorf("a policy that nobody would save: %v %v", problems, warnings)
				}
			}
			distinct, effects := map[string]bool{}, map[policy.Effect]int{}
			decides := make([]bool, doc.Statements())
			for i, r := range requests {
				q := w.Queries[i]
				distinct[fmt.Sprint(q.Principal, q.Resource, q.Context[policy.KeySourceVpce.String()], q.Context[policy.KeyVpcSourceIP.String()], q.Context[policy.KeySecureTransport.String()])] = true
				d := prog.Eval(r)
				effects[d.Effect]++
				if d.Statement >= 0 {
					decides[d.Statement] = true
				}
			}
			if len(distinct) != len(requests) {
				t.Errorf("%d distinct queries", len(distinct))
			}
			if share := effects[policy.Allow] * 100 / len(requests); share < 40 || share > 60 {
				t.Errorf("%d %% are allowed: %v", share, effects)
			}
			silent := 0
			for _, hit := range decides {
				if !hit {
					silent++
				}
			}
			// 5,000 allowed queries cannot hit all of 10,000 statements.
			if limit := max(0, len(decides)-len(requests)/4); silent > limit {
				t.Errorf("%d of %d statements decide nothing", silent, len(decides))
			}
		})
	}
}

// TestWorkloadsAgainstReference compares a sample and all probes, unbound and
// bound. W3-10000 is skipped, since the reference evaluator takes seconds for a
// query; W3-1000 covers it.
func TestWorkloadsAgainstReference(t *testing.T) {
	for _, name := range workload.Names() {
		if name == "W3-10000" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			w, prog, _ := prepared(t, name)
			slow, err := reference.Read(w.Document)
			if err != nil {
				t.Fatal(err)
			}
			sample := w.Queries[:max(10, min(500, 10_000/prog.Document().Statements()))]
			sample = append(sample[:len(sample):len(sample)], w.Probes...)
			requests, err := policytest.Requests(sample)
			if err != nil {
				t.Fatal(err)
			}
			bound := policytest.Bind(prog, sample, 50)
			allowedProbes := 0
			for i, r := range requests {
				want, err := slow.Eval(sample[i])
				if err != nil {
					t.Fatal(err)
				}
				if got := prog.Eval(r); got != want {
					t.Errorf("%+v: Eval gives %+v, the reference %+v", sample[i], got, want)
				}
				if b := bound[i]; b != nil && b.Eval(r) != want {
					t.Errorf("%+v: the bound program gives %+v, the reference %+v", sample[i], b.Eval(r), want)
				}
				if i >= len(sample)-len(w.Probes) && want.Effect == policy.Allow {
					allowedProbes++
				}
			}
			if allowedProbes == 0 || allowedProbes == len(w.Probes) {
				t.Errorf("%d of %d probes are allowed", allowedProbes, len(w.Probes))
			}
		})
	}
}

func TestWorkloadNames(t *testing.T) {
	if _, err := workload.New("W0"); err == nil {
		t.Error("W0 was made")
	}
}

// TestWorkloadsAreRepeatable checks that different runs measure the same queries.
func TestWorkloadsAreRepeatable(t *testing.T) {
	a, _, _ := prepared(t, "W2")
	b, _, _ := prepared(t, "W2")
	for i := range a.Queries {
		if x, y := fmt.Sprint(*a.Queries[i]), fmt.Sprint(*b.Queries[i]); x != y {
			t.Fatalf("query %d: %s, then %s", i, x, y)
		}
	}
}
