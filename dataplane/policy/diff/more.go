package diff

import (
	"cmp"
	"slices"
)

// maxMore limits the further examples in each direction.
const maxMore = 50

// addMore adds an example for each changed statement that changes access, unless another example has the same statements. Without
// those examples, an intended change would hide an error beside it.
func (c *comparison) addMore(r *Result) {
	for _, d := range directions {
		first := *d.slot(r)
		if first == nil {
			continue
		}
		count := len(d.changedStatements(cmp.Or(c.exact, c.relaxed)))
		shown := []*Witness{first}
		for i := 0; i < count && count > 1; i++ {
			c.budget.spend(count * readingSteps)
			if c.budget.spent() || len(shown) > maxMore {
				r.MayHaveMore = true
				break
			}
			d.statement = &i
			w, reason := c.find(&d)
			r.MayHaveMore = r.MayHaveMore || reason != ""
			if w != nil && !slices.ContainsFunc(shown, w.hasStatementsOf) {
				c.allowForPlaceholders(w)
				shown = append(shown, w)
			}
		}
		if len(shown) > 1 {
			if r.More == nil {
				r.More = map[string][]*Witness{}
			}
			r.More[d.name] = shown[1:]
		}
	}
}

// changedStatements returns the statements that only one policy has, and that can cause a difference in this direction.
func (d *direction) changedStatements(p *problem) []*formula {
	from, to := p.old, p.new
	if d.isLoss {
		from, to = to, from
	}
	if d.isOfDeny {
		return from.changedDeny
	}
	return slices.Concat(to.changedAllow, from.changedDeny)
}

// goalsOfStatement returns the formulas of the requests to which the direction's statement is the first changed one that applies.
func (d *direction) goalsOfStatement(p *problem) []*formula {
	if d.statement == nil {
		return nil
	}
	changed := d.changedStatements(p)
	if *d.statement >= len(changed) {
		return []*formula{truth(false)}
	}
	return []*formula{changed[*d.statement], not(some(changed[:*d.statement]...))}
}

// hasStatementsOf reports whether the same statements decide both examples. other may be nil.
func (w *Witness) hasStatementsOf(other *Witness) bool {
	return other != nil && w.Old.Statement == other.Old.Statement && w.New.Statement == other.New.Statement
}
