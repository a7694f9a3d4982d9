package trace

import (
	"slices"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Rejudge concludes from paths alone, and returns the verdict and the names of the doubts that follow from their hops.
func Rejudge(paths []*adminv1.ConnectionPath) (verdict adminv1.Verdict, doubts []string) {
	response := &adminv1.ExplainConnectionResponse{Paths: paths}
	conclude(response)
	for _, p := range response.GetPaths() {
		for _, d := range doubtsOfPath(p) {
			doubts = append(doubts, d.Name)
		}
	}
	slices.Sort(doubts)
	return response.GetVerdict(), slices.Compact(doubts)
}
