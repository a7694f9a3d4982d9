package usage

import (
	"testing"

	"google.golang.org/protobuf/proto"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func quotaOf(limit int32, period string) *apigatewayv1.QuotaSettings {
	return &apigatewayv1.QuotaSettings{Limit: &limit, Period: &period}
}

// sunday is 2026-12-20.
const sunday = 20807

func expect(t *testing.T, what string, r Record, day, today int32, used, remaining int64) {
	t.Helper()
	if u, rest := r.Day(day, today); u != used || rest != remaining {
		t.Errorf("%s, day %d: %d used and %d remain, want %d and %d", what, day-sunday, u, rest, used, remaining)
	}
}

func TestQuotaOfAWeek(t *testing.T) {
	r := Copy(nil, quotaOf(100, "WEEK"), sunday+2)
	r.Add(sunday-1, 5)
	r.Add(sunday+2, 30)
	r.Add(sunday, 10) // late
	expect(t, "last week", r, sunday-1, sunday+2, 5, 95)
	expect(t, "the first day", r, sunday, sunday+2, 10, 90)
	expect(t, "a day without calls", r, sunday+1, sunday+2, 0, 90)
	expect(t, "today", r, sunday+2, sunday+2, 30, 60)
	expect(t, "next week", r, sunday+7, sunday+7, 0, 100)
	if use := r.Use(); use != nil {
		t.Errorf("edges are told %v although little is used", use)
	}

	r.Quota = quotaOf(60, "WEEK")
	expect(t, "a smaller quota", r, sunday+2, sunday+2, 30, 20)
	expect(t, "a smaller quota, before", r, sunday, sunday+2, 10, 90)
	r.Quota = quotaOf(41, "WEEK")
	r.Add(sunday+2, 3)
	expect(t, "more than allowed", r, sunday+2, sunday+2, 33, 0)
	if use := r.Use(); !proto.Equal(use, &edgev1.QuotaUse{FirstDay: sunday, Allowed: 41, Used: 41}) {
		t.Errorf("edges are told %v when all is used", use)
	}
	r.Grant(sunday+2, 50)
	expect(t, "granted", r, sunday+2, sunday+2, 33, 50)
	r.Quota = quotaOf(1000, "WEEK")
	r.Add(sunday+3, 1)
	expect(t, "granted, whatever the plan", r, sunday+3, sunday+3, 1, 49)
	if use := r.Use(); !proto.Equal(use, &edgev1.QuotaUse{FirstDay: sunday, Allowed: 93}) {
		t.Errorf("edges are told %v after a grant", use)
	}
	expect(t, "the week after a grant", r, sunday+7, sunday+7, 0, 1000)
}

func TestPlanWithoutQuota(t *testing.T) {
	r := Copy(nil, nil, sunday)
	r.Add(sunday-1, 7)
	r.Add(sunday, 3)
	expect(t, "no quota", r, sunday, sunday, 3, 0)
	if use := r.Use(); use != nil {
		t.Errorf("edges are told %v", use)
	}
	r.Quota = quotaOf(10, "DAY")
	expect(t, "a quota from now on", r, sunday, sunday, 3, 7)
}

func TestOldDaysAreForgotten(t *testing.T) {
	u := &statev1.Usage{Days: []*statev1.UsageDay{{Day: 1}, {Day: 10}, {Day: 100, Used: 1}}}
	for today, want := range map[int32]int{91: 2, 100: 2, 101: 1} {
		if got := len(Copy(u, nil, today).Days); got != want {
			t.Errorf("on day %d there are %d days, want %d", today, got, want)
		}
	}
	if len(u.GetDays()) != 3 {
		t.Error("the stored record was changed")
	}
}
