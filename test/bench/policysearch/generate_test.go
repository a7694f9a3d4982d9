package main

import (
	"math/rand/v2"
	"regexp"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/test/policytest"
)

// TestFormsMatchTheirOwnEntries guards against rows that are fast because their patterns match nothing or everything.
func TestFormsMatchTheirOwnEntries(t *testing.T) {
	notEquality := regexp.MustCompile(`Not|Than|BoolIfExists|Null/keys/true`)
	for _, f := range allForms() {
		if notEquality.MatchString(f.name) {
			continue
		}
		in := single(rand.New(rand.NewPCG(1, 1)), f, asStatements, 3)
		program, err := in.compile()
		if err != nil {
			t.Fatalf("%s: %v", f.name, err)
		}
		requests, err := policytest.Requests(in.queries)
		if err != nil {
			t.Fatalf("%s: %v", f.name, err)
		}
		for i, r := range requests {
			got := program.Eval(r).Effect
			if (got == policy.Allow) != (i%2 == 0) {
				t.Errorf("%s: request %d is %v\n%s\n%+v", f.name, i, got, in.document, in.queries[i])
				break
			}
		}
	}
}

func TestWorstPoliciesFitTheLimit(t *testing.T) {
	for _, r := range worstRows() {
		size := len(r.generate(1).document)
		if size > maxPolicy || size < maxPolicy*9/10 {
			t.Errorf("%s has %d bytes, want just under %d", r.name, size, maxPolicy)
		}
	}
}
