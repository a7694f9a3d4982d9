package edge

import (
	"net/http"

	"github.com/posternhq/postern/dataplane/usage"
)

// throttle counts the request against the limits of the client's usage plan, then against the method's and
// the account's limits, and finally against the client's quota.
func throttle(e *Edge, q *request, _ *http.Request) verdict {
	known := q.client.Plan != nil
	if known {
		if key, limit := q.client.Limit(q.stage, q.method); limit != nil && !e.usage.Allow(key, *limit, q.time) {
			q.reason = "the client's usage plan " + q.client.Plan.ID + " allows no more"
			return throttled
		}
	}
	m := q.method
	if m.Limit != nil && !e.usage.Allow(m.Key, *m.Limit, q.time) {
		return throttled
	}
	if limit := q.in.AccountLimit(); limit != nil && !e.usage.Allow(q.api.Owner, *limit, q.time) {
		q.reason = "the account's APIs get too many calls"
		return throttled
	}
	if known && !e.usage.Take(usage.Client{Plan: q.client.Plan.ID, Key: q.client.KeyID}, q.client.Plan.Quota, q.client.Use, q.time) {
		q.reason = "the client's quota of the usage plan " + q.client.Plan.ID + " is used up"
		return quotaUsed
	}
	return allowed
}
