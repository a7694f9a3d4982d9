package callfault

import (
	"maps"
	"time"

	"golang.org/x/time/rate"

	"github.com/posternhq/postern/internal/fault"
)

// quota allows a number of calls in a period. AWS publishes no burst for single operations, so all of these calls may come at once.
type quota struct {
	calls  int
	period time.Duration
}

// limited is a kind of call that has a quota. The zero value stands for all calls of API Gateway.
type limited struct {
	operation       string
	isEdgeOptimized bool
}

// quotas is the table "API Gateway quotas for creating, deploying and managing an API" of the developer guide, without the
// operations that REST APIs lack.
var quotas = map[limited]quota{
	{}: {40, 4 * time.Second},

	{operation: "CreateApiKey"}:                         {5, time.Second},
	{operation: "CreateDeployment"}:                     {1, 5 * time.Second},
	{operation: "CreateDocumentationVersion"}:           {1, 20 * time.Second},
	{operation: "CreateDomainName"}:                     {1, 30 * time.Second},
	{operation: "CreateResource"}:                       {5, time.Second},
	{operation: "CreateRestApi"}:                        {1, 3 * time.Second},
	{operation: "CreateRestApi", isEdgeOptimized: true}: {1, 30 * time.Second},
	{operation: "DeleteApiKey"}:                         {5, time.Second},
	{operation: "DeleteDomainName"}:                     {1, 30 * time.Second},
	{operation: "DeleteResource"}:                       {5, time.Second},
	{operation: "DeleteRestApi"}:                        {1, 30 * time.Second},
	{operation: "GetResources"}:                         {5, 2 * time.Second},
	{operation: "ImportDocumentationParts"}:             {1, 30 * time.Second},
	{operation: "ImportRestApi"}:                        {1, 3 * time.Second},
	{operation: "ImportRestApi", isEdgeOptimized: true}: {1, 30 * time.Second},
	{operation: "PutRestApi"}:                           {1, time.Second},
	{operation: "UpdateAccount"}:                        {1, 20 * time.Second},
	{operation: "UpdateDomainName"}:                     {1, 30 * time.Second},
	{operation: "UpdateUsagePlan"}:                      {1, 20 * time.Second},
}

type bucketKey struct {
	account, region string
	limited
}

// buckets holds a token bucket for each quota that is in use.
type buckets map[bucketKey]*rate.Limiter

// manyBuckets is the number from which full buckets are dropped.
const manyBuckets = 1000

// take reports whether a call is within its quotas. A refused call uses up none of them.
func (b buckets) take(c Call, now time.Time) bool {
	if len(b) >= manyBuckets {
		maps.DeleteFunc(b, func(_ bucketKey, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(l.Burst()) })
	}
	total := b.of(c, limited{})
	if total.TokensAt(now) < 1 {
		return false
	}
	own := limited{c.Operation, c.IsEdgeOptimized}
	_, hasQuota := quotas[own]
	if hasQuota && c.Service.ID == fault.QuotasService && c.Operation != "" && !b.of(c, own).AllowN(now, 1) {
		return false
	}
	return total.AllowN(now, 1)
}

func (b buckets) of(c Call, kind limited) *rate.Limiter {
	key := bucketKey{c.Account, c.Region, kind}
	if b[key] == nil {
		q := quotas[kind]
		b[key] = rate.NewLimiter(rate.Every(q.period/time.Duration(q.calls)), q.calls)
	}
	return b[key]
}
