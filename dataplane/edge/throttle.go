package edge

import (
	"net/http"
	"time"

	"github.com/posternhq/postern/dataplane/usage"
	"github.com/posternhq/postern/internal/requestclass"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// limiter is a usage.Meter, or its usage.Preview.
type limiter interface {
	Allow(key string, limit usage.Limit, now time.Time) bool
	Take(client usage.Client, q *usage.Quota, use *edgev1.QuotaUse, now time.Time) bool
}

func consumeRateAndQuota(e *Edge, q *request, _ *http.Request) verdict {
	// The arrival time of a request that has waited for its authorizer would look like a clock that was set back.
	return q.checkRateAndQuota(&e.usage, e.cfg.Now())
}

// transientThrottleWindow is the time within which a rate limit must recover for a dry run not to report it as a refusal.
const transientThrottleWindow = time.Second

// previewRateAndQuota decides as consumeRateAndQuota does, without counting the request.
func previewRateAndQuota(e *Edge, q *request, _ *http.Request) verdict {
	preview := usage.Preview{Meter: &e.usage}
	if q.checkRateAndQuota(preview, q.time) == allowed {
		return allowed
	}
	v := q.checkRateAndQuota(preview, q.time.Add(transientThrottleWindow))
	if v == allowed {
		q.reason = ""
		q.probe.unchecked = "other requests have used up a rate limit for the moment, so this request may get 429"
	}
	return v
}

// checkRateAndQuota applies the limits of the client's usage plan, then the method's and the account's limits, and finally
// the client's quota.
func (q *request) checkRateAndQuota(limits limiter, now time.Time) verdict {
	known := q.client.Plan != nil
	if known {
		if key, limit := q.client.Limit(q.stage, q.method); limit != nil && !limits.Allow(key, *limit, now) {
			q.reason = "the client's usage plan " + q.client.Plan.ID + " allows no more"
			return throttled
		}
	}
	m := q.method
	if m.Limit != nil && !limits.Allow(m.Key, *m.Limit, now) {
		q.reason = "the stage's rate and burst limits for the method allow no more"
		return throttled
	}
	if limit := q.snapshot.AccountLimit(); limit != nil && !limits.Allow(q.api.Owner, *limit, now) {
		q.reason = "the account's APIs get too many calls"
		return throttled
	}
	if known && !limits.Take(usage.Client{Plan: q.client.Plan.ID, Key: q.client.KeyID}, q.client.Plan.Quota, q.client.Use, now) {
		q.reason = "the client's quota of the usage plan " + q.client.Plan.ID + " is used up"
		return quotaExceeded
	}
	return allowed
}

// reserveSurvey is a limiter that allows every request, and records the state of the limits that apply to it.
type reserveSurvey struct {
	usage.Preview
	reserves *requestclass.Reserves
}

func (s *reserveSurvey) Allow(key string, limit usage.Limit, _ time.Time) bool {
	if lowest := s.reserves.RateLimit; lowest == nil || limit.Rate < *lowest {
		s.reserves.RateLimit = &limit.Rate
	}
	s.reserves.Burst = s.reserves.Burst || s.IsDraining(key)
	return true
}

func (s *reserveSurvey) Take(client usage.Client, q *usage.Quota, use *edgev1.QuotaUse, now time.Time) bool {
	if q != nil {
		s.reserves.QuotaLeft = new(s.QuotaLeft(client, q, use, now))
	}
	return true
}
