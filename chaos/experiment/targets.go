package experiment

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/fault"
)

// CheckTargets returns an error if a step names a node or an edge that a new cluster lacks. It stops at a step that adds a node.
func (e *Experiment) CheckTargets(c Cluster) error {
	var members []fault.Member
	for i := range c.Nodes {
		members = append(members, fault.Member{Name: fmt.Sprint("n", i+1), Role: fault.Node, Leader: i == 0})
	}
	for i := range c.Edges {
		members = append(members, fault.Member{Name: EdgeName(i + 1), Role: fault.Edge})
	}
	for _, a := range e.Method {
		step := a.Provider.Postern
		if !a.IsFault() || step.Fault.Recorded() {
			continue
		}
		if step.Operation == AddNode {
			return nil
		}
		targets := slices.DeleteFunc(slices.Concat(step.Targets, step.Fault.On, step.Fault.To), func(target string) bool {
			return !selectsOnlyNodes(target) && strings.TrimRight(target, "0123456789") != "edge"
		})
		if _, err := targets.Resolve(members); err != nil {
			return fmt.Errorf("the step %q names %w", a.Name, err)
		}
	}
	return nil
}
