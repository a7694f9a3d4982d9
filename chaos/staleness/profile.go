package staleness

import (
	"slices"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/evidence"
)

// awsPropagation is the 99th percentile of the time until a change has reached all name servers under the profile aws.
const awsPropagation = 145 * time.Second

// AddProfileDoubt adds a doubt if a DNS change has met the bound only because the cluster's profile is faster than AWS.
func (r Result) AddProfileDoubt(result *evidence.Result, profile string, bound time.Duration) {
	used, err := propagation.LookupProfile(profile)
	aws, _ := propagation.LookupProfile("aws")
	// A custom profile states the delays that its author wants to assume.
	if err != nil || used.NegativeTTL >= aws.NegativeTTL {
		return
	}
	for _, q := range r.Questions {
		if !q.DNS || !q.Changed {
			continue
		}
		var longest time.Duration
		for _, w := range q.Windows {
			longest = max(longest, time.Duration(w.NewAfter))
		}
		caching := aws.PositiveTTL - used.PositiveTTL
		if slices.ContainsFunc(q.Windows, func(w Window) bool { return w.State == Changed && !isAddressAnswer(w.Before) }) {
			caching = aws.NegativeTTL - used.NegativeTTL
		}
		if onAWS := longest + awsPropagation + caching; onAWS > bound {
			result.AddDoubt("dns-profile", "With AWS's DNS delays instead of the profile %s, the old answer for %s can last for %v, "+
				"which exceeds --max %v. Start the cluster with --dns-profile aws --dns-speed 20.",
				profile, q.Text, onAWS.Round(time.Second), bound)
		}
	}
}
