// Package usage reads and writes the records of the calls that API keys have made under usage plans. A
// record holds the number of calls and the remaining quota for each day. Services write the records, and
// snapshots send the resulting allowances to edges. The package is pure.
//
// Days are counted from 1970-01-01, UTC.
package usage

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/aws/quota"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// KeptDays is how many days before today are kept.
const KeptDays = 90

// Record is the usage of one API key, with the quota of its usage plan, which may be nil. Records in the
// replicated state are immutable, so call Copy before using a method that modifies the record.
type Record struct {
	*statev1.Usage
	Quota *apigatewayv1.QuotaSettings
}

// Copy returns a modifiable copy of a record. It drops the days that are too old to retain, and future
// days, which only a wrong clock can have written.
func Copy(u *statev1.Usage, q *apigatewayv1.QuotaSettings, today int32) Record {
	out := &statev1.Usage{}
	if u != nil {
		out = proto.CloneOf(u)
	}
	out.Days = slices.DeleteFunc(out.Days, func(d *statev1.UsageDay) bool { return d.GetDay() < today-KeptDays || d.GetDay() > today+1 })
	return Record{out, q}
}

func (r Record) limit() int64 { return int64(r.Quota.GetLimit()) }

// first returns the first day of the quota period that contains day. Without a quota, each day is its own
// period.
func (r Record) first(day int32) int32 {
	return quota.FirstDay(r.Quota.GetPeriod(), r.Quota.GetOffset(), day)
}

func (r Record) find(day int32) (int, bool) {
	return slices.BinarySearchFunc(r.GetDays(), day, func(d *statev1.UsageDay, day int32) int { return int(d.GetDay()) - int(day) })
}

// quotaAt returns the quota that remains at the end of a day, and the limit from which it was computed.
// limit is nil if the remaining quota was set explicitly.
func (r Record) quotaAt(day int32) (remaining int64, limit *int64) {
	i, ok := r.find(day)
	if !ok {
		i--
	}
	if i < 0 || r.Days[i].GetDay() < r.first(day) {
		return r.limit(), new(r.limit())
	}
	return r.Days[i].GetRemaining(), r.Days[i].Limit
}

// now is like quotaAt, but adjusts the remaining quota if the plan's limit has changed since the quota was
// recorded.
func (r Record) now(day int32) (remaining int64, limit *int64) {
	remaining, limit = r.quotaAt(day)
	if limit != nil {
		remaining, limit = remaining+r.limit()-*limit, new(r.limit())
	}
	return remaining, limit
}

// at returns the entry of a day, and adds one if there is none.
func (r Record) at(day int32) *statev1.UsageDay {
	remaining, limit := r.now(day)
	i, ok := r.find(day)
	if !ok {
		r.Days = slices.Insert(r.Days, i, &statev1.UsageDay{Day: day})
	}
	r.Days[i].Remaining, r.Days[i].Limit = remaining, limit
	return r.Days[i]
}

// Add adds calls to the count of a day. The report may arrive late, so Add also reduces the remaining quota
// of later days in the same quota period.
func (r Record) Add(day int32, calls int64) {
	r.at(day).Used += calls
	for _, d := range r.Days {
		if d.GetDay() >= day && r.first(d.GetDay()) == r.first(day) {
			d.Remaining -= calls
		}
	}
}

// Grant sets the remaining quota on a day. Later changes to the plan's limit do not affect it during this
// period.
func (r Record) Grant(day int32, remaining int64) {
	d := r.at(day)
	d.Remaining, d.Limit = remaining, nil
}

// Day returns the number of calls made on a day, and the quota that remained at the end of that day. For
// today, it returns the quota that remains now.
func (r Record) Day(day, today int32) (used, remaining int64) {
	if i, ok := r.find(day); ok {
		used = r.Days[i].GetUsed()
	}
	remaining, _ = r.quotaAt(day)
	if day >= today {
		remaining, _ = r.now(day)
	}
	return used, max(remaining, 0)
}

// Use returns the calls used and allowed in the latest quota period, for edges to enforce. It returns nil
// if edges need nothing beyond the plan's limit.
func (r Record) Use() *edgev1.QuotaUse {
	if r.Quota == nil || len(r.GetDays()) == 0 {
		return nil
	}
	last := r.Days[len(r.Days)-1].GetDay()
	use := &edgev1.QuotaUse{FirstDay: r.first(last)}
	var used int64
	for _, d := range r.Days {
		if d.GetDay() >= use.GetFirstDay() {
			used += d.GetUsed()
		}
	}
	remaining, _ := r.now(last)
	use.Allowed = remaining + used
	if use.Used = quota.Known(use.Allowed, used); use.Used == 0 && use.Allowed == r.limit() {
		return nil
	}
	return use
}
