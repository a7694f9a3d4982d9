package policybench

import (
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
)

// requestSearch finds a request for a statement by comparing policies with and without the statement. The request must get past
// the other Deny statements, because an edge decides most refusals in advance, such as that of a foreign endpoint.
type requestSearch struct {
	// list holds the policy's statements, and then the further Deny statements of the policies with which it is compared.
	list    statementList
	options diff.Options
	denies  []compiledDeny
}

type compiledDeny struct {
	position int
	program  *policy.Program
}

func newRequestSearch(f *Policy, compared []*Policy, options diff.Options) (s *requestSearch, err error) {
	s = &requestSearch{options: options}
	if s.list, err = f.split(); err != nil {
		return nil, err
	}
	positions := f.withEffect(policy.ExplicitDeny)
	isOwn := map[string]bool{}
	for _, i := range positions {
		isOwn[string(s.list.Statement[i])] = true
	}
	for _, other := range compared {
		list, err := other.split()
		if err != nil {
			return nil, err
		}
		for _, i := range other.withEffect(policy.ExplicitDeny) {
			if !isOwn[string(list.Statement[i])] && other.IsIdentity() == f.IsIdentity() {
				positions = append(positions, len(s.list.Statement))
				s.list.Statement = append(s.list.Statement, list.Statement[i])
			}
		}
	}
	for _, i := range positions {
		program, err := f.compilePart(s.list, i)
		if err != nil {
			return nil, err
		}
		s.denies = append(s.denies, compiledDeny{i, program})
	}
	return s, nil
}

// find returns a request to which a statement applies, and none of the avoided Deny statements. It returns nil if there is none.
func (s *requestSearch) find(statement int, avoided []int) (*diff.Witness, error) {
	with, err := s.list.only(append([]int{statement}, avoided...)...)
	if err != nil {
		return nil, err
	}
	isDeny := with.View(0).Effect == policy.ExplicitDeny
	var without *policy.Document
	if isDeny && len(avoided) > 0 {
		if without, err = s.list.only(avoided...); err != nil {
			return nil, err
		}
	}
	options := s.options
	options.Budget = min(reachBudget+reachBudgetPerByte*with.Size(), diff.DefaultBudget)
	result, err := diff.Compare(without, with, options)
	witness := result.NewlyAllowed
	if isDeny {
		witness = result.NewlyExplicit
	}
	if err != nil || witness == nil {
		return nil, err
	}
	addGiven(&witness.Request, s.options.Given)
	return witness, nil
}

// obstacles returns the first Deny statements that apply to a request, other than the ignored ones.
func (s *requestSearch) obstacles(q *policy.Query, ignored []int) (found []int) {
	r, err := q.Request()
	for i := 0; err == nil && i < len(s.denies) && len(found) < maxDenies; i++ {
		if d := s.denies[i]; d.program.Eval(r).Effect == policy.ExplicitDeny && !slices.Contains(ignored, d.position) {
			found = append(found, d.position)
		}
	}
	return found
}

// findUnobstructed is like find, but also avoids as many further Deny statements as a real request can.
func (s *requestSearch) findUnobstructed(statement int, avoided []int) (*policy.Query, error) {
	best, err := s.find(statement, avoided)
	if best == nil {
		return nil, err
	}
	ignored := []int{statement}
	batch := maxDenies
	for attempt := 0; err == nil && attempt < maxAttempts; attempt++ {
		obstacles := s.obstacles(&best.Request, ignored)
		if len(obstacles) == 0 {
			break
		}
		obstacles = obstacles[:min(len(obstacles), batch)]
		more := slices.Concat(avoided, obstacles)
		var better *diff.Witness
		switch better, err = s.find(statement, more); {
		case better != nil && (best.Hypothetical || !better.Hypothetical):
			best = better
			avoided = more
		case len(obstacles) > 1:
			batch = 1
		default:
			ignored = append(ignored, obstacles[0])
		}
	}
	return &best.Request, err
}
