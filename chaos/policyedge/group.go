package policyedge

import (
	"context"
	"fmt"
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
)

// group contains calls that cost an edge about the same apart from the policy, and that its subjects decide alike.
type group struct {
	allowed, signed bool
	// subjects begins with the reference policy, and series has the runs of each subject.
	subjects []*subject
	series   []series
	calls    []*call
}

// prepare creates what the calls need, and returns the groups of the calls that can be sent.
func (l *lab) prepare(ctx context.Context) (groups []*group, err error) {
	// Roles come first, because only the policies have their paths. Users come last, because only the calls have their tags.
	l.createNamed(ctx, policy.TypeAssumedRole)
	for _, c := range l.calls {
		c.obstacle = l.connect(ctx, c)
	}
	l.createNamed(ctx, policy.TypeUser)
	for _, s := range l.subjects {
		if err := l.deploy(ctx, s, false); err != nil {
			return nil, err
		}
	}
	for _, allowed := range []bool{true, false} {
		reference, err := newReference(allowed)
		if err != nil {
			return nil, err
		}
		for _, signed := range []bool{false, true} {
			found, err := l.findGroups(ctx, reference, allowed, signed)
			if err != nil {
				return nil, err
			}
			groups = append(groups, found...)
		}
	}
	return groups, l.requireCalls()
}

// findGroups tries the signed or the anonymous calls with a reference policy. It groups the calls that work by the
// subjects that decide them as the reference does.
func (l *lab) findGroups(ctx context.Context, reference *subject, allowed, signed bool) (groups []*group, err error) {
	if err := l.deploy(ctx, reference, signed); err != nil {
		return nil, err
	}
	for _, c := range l.calls {
		if c.obstacle != nil || c.isSigned() != signed {
			continue
		}
		if err := c.send(ctx, allowed); err != nil {
			c.obstacle = fmt.Errorf("with the policy %s, %w", reference.name, err)
			continue
		}
		subjects := []*subject{reference}
		for _, s := range l.subjects {
			if s.allows(c.request, c.stage.account) == allowed {
				subjects = append(subjects, s)
			}
		}
		if len(subjects) == 1 {
			continue
		}
		i := slices.IndexFunc(groups, func(g *group) bool { return slices.Equal(g.subjects, subjects) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &group{allowed: allowed, signed: signed, subjects: subjects, series: make([]series, len(subjects))})
		}
		groups[i].calls = append(groups[i].calls, c)
	}
	return groups, nil
}

// requireCalls returns an error if no call can be sent, or none of the calls that a policy allows.
func (l *lab) requireCalls() error {
	for i, s := range l.subjects {
		needed := slices.DeleteFunc(slices.Clone(l.calls), func(c *call) bool { return c.effects[i] != policy.Allow })
		if len(needed) == 0 {
			needed = l.calls
		}
		if !slices.ContainsFunc(needed, func(c *call) bool { return c.obstacle == nil }) {
			return fmt.Errorf("%s cannot be called through an edge: request %d: %w; name other requests with --requests, "+
				"or measure without --edge", s.name, needed[0].position, needed[0].obstacle)
		}
	}
	return nil
}
