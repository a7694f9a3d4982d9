package requestclass

import (
	"time"

	"github.com/posternhq/postern/internal/evidence"
)

// These are the names of the doubts about reserves.
const (
	DoubtBurst           = "burst"
	DoubtQuota           = "quota"
	DoubtStageCache      = "stage-cache"
	DoubtAuthorizerCache = "authorizer-cache"
)

const (
	// minSample is the number of requests from which their rate counts as a steady one.
	minSample = 10
	// quotaHorizon is how long a quota must last at the rate of a run. A test's rate is not meant to last for a month.
	quotaHorizon = time.Hour
)

// Usage sums up the reserves that many requests have relied on. The zero value is ready for use.
type Usage struct {
	Requests int
	// StageCache, AuthorizerCache and Burst count the requests that have relied on each reserve.
	StageCache, AuthorizerCache, Burst int
	// Limited and Metered count the requests that were subject to a rate limit, and to a quota.
	Limited, Metered int
	// RateLimit and QuotaLeft are the lowest values of these requests.
	RateLimit float64
	QuotaLeft int64
}

// Add counts a request.
func (u *Usage) Add(r Reserves) {
	u.Requests++
	if r.StageCache {
		u.StageCache++
	}
	if r.AuthorizerCache {
		u.AuthorizerCache++
	}
	if r.Burst {
		u.Burst++
	}
	if r.RateLimit != nil {
		u.Limited++
		if u.Limited == 1 || *r.RateLimit < u.RateLimit {
			u.RateLimit = *r.RateLimit
		}
	}
	if r.QuotaLeft != nil {
		u.Metered++
		if u.Metered == 1 || *r.QuotaLeft < u.QuotaLeft {
			u.QuotaLeft = *r.QuotaLeft
		}
	}
}

// AddBurstDoubt adds a doubt if the edges have seen a burst run down. Chance alone lets a few requests see that.
func (u Usage) AddBurstDoubt(result *evidence.Result) {
	if u.Burst >= minSample/2 && u.Burst >= u.Limited/minSample {
		result.AddDoubt(DoubtBurst, "Requests arrived faster than a throttle allows, and %d of them passed only because of its burst. "+
			"The lowest rate limit on their way is %g per second. Send fewer requests, or raise the limit.", u.Burst, u.RateLimit)
	}
}

// HasSteadyMeteredRate reports whether so many requests were subject to a quota that their rate means something.
func (u Usage) HasSteadyMeteredRate() bool { return u.Metered >= minSample }

// AddQuotaDoubt adds a doubt if requests would soon use up a quota at the given rate per second.
func (u Usage) AddQuotaDoubt(result *evidence.Result, rate float64) {
	if u.Metered == 0 || float64(u.QuotaLeft) >= rate*quotaHorizon.Seconds() {
		return
	}
	lasts := time.Duration(float64(u.QuotaLeft) / rate * float64(time.Second))
	result.AddDoubt(DoubtQuota, "The API key's quota allows %d more requests, which last for %v at %.4g requests per second. "+
		"Raise the quota, or send fewer requests.", u.QuotaLeft, lasts.Round(time.Second), rate)
}
