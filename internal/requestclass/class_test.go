package requestclass

import (
	"net/http"
	"reflect"
	"testing"
)

func TestClass(t *testing.T) {
	for statuses, want := range map[Statuses]Class{
		{Sent: 200, Backend: 201}: Served,
		{Sent: 304, Backend: 304}: Served,
		{Sent: 302}:               Redirected,
		{Sent: 200, Backend: 302}: Redirected,
		{Sent: 403, Backend: 403}: Rejected,
		{Sent: 200, Backend: 404}: Rejected,
		{Sent: 404, Backend: 500}: Rejected,
		{Sent: 429, Gateway: 429}: Denied,
		{Sent: 200, Gateway: 403}: Denied,
		{Sent: 500, Gateway: 403}: Failed,
		{Sent: 200, Gateway: 504}: Failed,
		{Sent: 200, Backend: 503}: Failed,
		{Sent: 302, Backend: 500}: Failed,
		{Backend: 200}:            Failed,
	} {
		if got := statuses.Class(); got != want {
			t.Errorf("%+v has the class %s, want %s", statuses, got, want)
		}
	}
}

func TestErrorStatus(t *testing.T) {
	for statuses, want := range map[Statuses]int{
		{Sent: 200, Backend: 200}: 0,
		{Sent: 200, Backend: 500}: 500,
		{Sent: 404, Backend: 500}: 404,
		{Sent: 200, Gateway: 429}: 429,
		{Backend: 200}:            0,
	} {
		if got := statuses.ErrorStatus(); got != want {
			t.Errorf("%+v has the error status %d, want %d", statuses, got, want)
		}
	}
}

func TestOfResponse(t *testing.T) {
	reserves := Reserves{StageCache: true, AuthorizerCache: true, RateLimit: new(0.5), Burst: true, QuotaLeft: new(int64(0))}
	full := Report{Failed, true, reserves}
	for _, test := range []struct {
		status   int
		header   http.Header
		want     Report
		reported bool
	}{
		{200, http.Header{Header: {full.String() + ", later=1"}}, full, true},
		{200, http.Header{Header: {"served"}}, Report{Class: Served}, true},
		{200, http.Header{"X-Amzn-Errortype": {"ForbiddenException"}}, Report{Class: Denied}, false},
		{404, nil, Report{Class: Rejected}, false},
		{200, nil, Report{Class: Served}, false},
	} {
		if got, reported := OfResponse(test.status, test.header); !reflect.DeepEqual(got, test.want) || reported != test.reported {
			t.Errorf("%d with %v gives %v and %t, want %v", test.status, test.header, got, reported, test.want)
		}
	}
}
