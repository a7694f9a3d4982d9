package policy

import "slices"

// UnreachedStatements returns the indexes of the statements whose resources match none of the requests. The requests say
// nothing about the conditions of these statements. The cost is up to the number of statements times that of requests.
func (d *Document) UnreachedStatements(requests []*Request) []int {
	c := compiler{variables: d.supportsVariables()}
	var unreached []int
	for i := range d.statements {
		resources := c.compileResources(d.statements[i].resource)
		if !slices.ContainsFunc(requests, resources.match) {
			unreached = append(unreached, i)
		}
	}
	return unreached
}
