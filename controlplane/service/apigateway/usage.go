package apigateway

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/usage"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/quota"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func usageKey(who service.Caller, planID, keyID string) state.Key {
	return who.Key(statev1.Type_TYPE_USAGE, planID+"/"+keyID)
}

func (s *server) GetUsage(ctx context.Context, req *apigatewayv1.GetUsageRequest) (*apigatewayv1.Usage, error) {
	v, _, plan, err := service.ReadRecord(ctx, s.cfg, findUsagePlan, req.GetUsagePlanId())
	if err != nil {
		return nil, err
	}
	first, last, err := usageRange(req.GetStartDate(), req.GetEndDate())
	if err != nil {
		return nil, err
	}
	who := service.CallerOf(ctx)
	prefix := req.GetUsagePlanId() + "/"
	if id := req.GetKeyId(); id != "" {
		if v.Get(planKeyKey(who, req.GetUsagePlanId(), id)) == nil {
			return nil, apierr.NotFound("Invalid Key identifier specified")
		}
		prefix += id
	}
	records := slices.DeleteFunc(ownedBy(v, who, statev1.Type_TYPE_USAGE, prefix), func(r *statev1.Record) bool {
		return !slices.ContainsFunc(r.GetUsage().GetDays(), func(d *statev1.UsageDay) bool {
			return d.GetDay() >= first && d.GetDay() <= last
		})
	})
	byID := func(r *statev1.Record) string { return r.GetKey().GetId() }
	records, position, err := listPage(records, byID, req.Limit, req.Position)
	if err != nil {
		return nil, err
	}
	out := &apigatewayv1.Usage{
		UsagePlanId: new(req.GetUsagePlanId()), StartDate: req.StartDate, EndDate: req.EndDate, Position: position,
		Values: make(map[string]*apigatewayv1.DailyUsages),
	}
	today := quota.DayOf(s.cfg.Now())
	for _, r := range records {
		_, keyID, _ := strings.Cut(r.GetKey().GetId(), "/")
		out.Values[keyID] = dailyUsages(usage.Record{Usage: r.GetUsage(), Quota: plan.GetUsagePlan().GetQuota()}, first, last, today)
	}
	return out, nil
}

// usageRange parses the start and end dates of a usage request into day numbers.
func usageRange(start, end string) (first, last int32, err error) {
	from, err := time.Parse(time.DateOnly, start)
	if err != nil {
		return 0, 0, apierr.BadRequest("Invalid startDate specified: %s. It must have the form YYYY-MM-DD", start)
	}
	to, err := time.Parse(time.DateOnly, end)
	if err != nil {
		return 0, 0, apierr.BadRequest("Invalid endDate specified: %s. It must have the form YYYY-MM-DD", end)
	}
	first, last = quota.DayOf(from), quota.DayOf(to)
	switch {
	case last < first:
		return 0, 0, apierr.BadRequest("Usage end date must be after start date")
	case last-first > usage.KeptDays:
		return 0, 0, apierr.BadRequest("Usage date range cannot exceed %d days", usage.KeptDays)
	}
	return first, last, nil
}

// dailyUsages returns the used and the remaining quota of each day.
func dailyUsages(r usage.Record, first, last, today int32) *apigatewayv1.DailyUsages {
	out := &apigatewayv1.DailyUsages{}
	for day := first; day <= last; day++ {
		used, remaining := r.Day(day, today)
		out.Days = append(out.Days, &apigatewayv1.DailyUsage{Counts: []int64{used, remaining}})
	}
	return out
}

// UpdateUsage sets an API key's remaining quota for the current period.
func (s *server) UpdateUsage(ctx context.Context, req *apigatewayv1.UpdateUsageRequest) (*apigatewayv1.Usage, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, who service.Caller) (*service.Decision[*apigatewayv1.Usage], error) {
		planID, keyID := req.GetUsagePlanId(), req.GetKeyId()
		today := quota.DayOf(s.cfg.Now())
		plan := v.Get(who.Key(statev1.Type_TYPE_USAGE_PLAN, planID))
		if plan == nil {
			return nil, errNoUsagePlan()
		}
		if v.Get(planKeyKey(who, planID, keyID)) == nil {
			return nil, apierr.NotFound("Invalid API Key content specified")
		}
		key := usageKey(who, planID, keyID)
		r := v.Get(key)
		after := usage.Copy(r.GetUsage(), plan.GetUsagePlan().GetQuota(), today)
		_, remaining := after.Day(today, today)
		left, err := usagePatch.apply(&apigatewayv1.DailyUsage{Counts: []int64{remaining}}, req.GetPatchOperations())
		if err != nil {
			return nil, err
		}
		after.Grant(today, left.GetCounts()[0])
		date := time.Unix(int64(today)*24*60*60, 0).UTC().Format(time.DateOnly)
		txn := &statev1.Txn{
			// Guard the plan's record to ensure that the key is still in the plan.
			Guards: []*statev1.Guard{service.GuardUnchanged(plan), {Key: key.Proto(), ModifyIndex: r.GetModifyIndex()}},
			Puts:   []*statev1.Record{state.NewRecord(key, after.Usage)},
		}
		return decided(txn, &apigatewayv1.Usage{
			UsagePlanId: new(planID), StartDate: new(date), EndDate: new(date),
			Values: map[string]*apigatewayv1.DailyUsages{keyID: dailyUsages(after, today, today, today)},
		}), nil
	})
}

// usagePatch lists the PATCH operations that UpdateUsage supports. They change an API key's remaining
// quota, which is passed as the only element of Counts.
var usagePatch = modernTable([]patchRow[*apigatewayv1.DailyUsage]{
	{"/remaining", opsReplace, func(u *apigatewayv1.DailyUsage, p *patch) error {
		// Limit the value to 54 bits, so that sums cannot overflow.
		n, err := strconv.ParseInt(p.value, 10, 54)
		if err != nil || n < 0 {
			return apierr.BadRequest("Invalid remaining quota specified: %s. It must be a non-negative integer", p.value)
		}
		u.Counts = []int64{n}
		return nil
	}},
})
