package policybench

import "slices"

// An edge often specializes a simple policy to a constant, which takes three nanoseconds. Any real evaluation is many times
// slower, so a percentage of that time means nothing. The policies are then all measured as an API stores them.

// formKey marks the saved runs of policies that are not specialized.
const (
	formKey    = "# form"
	storedForm = "stored"
)

// constantRequests reports for each request whether an edge knows its decision in advance.
func (s *subject) constantRequests() ([]bool, error) {
	all, err := s.compileVariants()
	if err != nil {
		return nil, err
	}
	var constant []bool
	for _, at := range s.variantOf {
		alone := all[at].alone()
		_, isConstant := alone.Constant()
		constant = append(constant, alone != nil && isConstant && s.variants[at].known != nil)
	}
	return constant, nil
}

// avoidConstantBaseline stops the specialization if a constant would be the baseline of a real evaluation. --max-time needs
// the times of an edge.
func (b *Benchmark) avoidConstantBaseline() error {
	c := b.config
	isCompared := c.MaxSlowdown != nil && len(c.Policies) > 1
	if len(c.Policies) == 0 || c.MaxTime != nil || !isCompared && !c.IsBaseline {
		return nil
	}
	old, err := b.subjects[0].constantRequests()
	if err != nil || !slices.Contains(old, true) {
		return err
	}
	isUnlike := !isCompared
	for _, s := range b.subjects[1:] {
		constant, err := s.constantRequests()
		if err != nil {
			return err
		}
		for i := range old {
			isUnlike = isUnlike || old[i] && !constant[i]
		}
	}
	if isUnlike {
		b.useStoredForm()
	}
	return nil
}

func (b *Benchmark) useStoredForm() {
	b.setup[formKey] = storedForm
	b.config.Logf("note: the policies are measured as an API stores them, because an edge specializes the baseline to a constant")
	for _, s := range b.subjects {
		s.facts.Specialized = 0
		for i, at := range s.variantOf {
			for s.variants[at].known != nil {
				at = s.variants[at].key.parent
			}
			s.variantOf[i], s.sources[i].variant = at, at
		}
	}
}
