package usertraffic

import (
	"testing"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/requestfeed"
)

func TestOutcomeOfRequest(t *testing.T) {
	for request, want := range map[requestfeed.Request]history.Outcome{
		{Status: 200}:                     history.OK,
		{Status: 404}:                     history.Refused,
		{Status: 0}:                       history.Failed,
		{Status: 200, DefaultStatus: 403}: history.Refused,
		{Status: 200, DefaultStatus: 504}: history.Failed,
		{Status: 200, BackendStatus: 500}: history.Failed,
		{Status: 500, DefaultStatus: 403}: history.Failed,
	} {
		request.Class = requestclass.Statuses{Sent: request.Status, Gateway: request.DefaultStatus, Backend: request.BackendStatus}.Class()
		if got := new(feedReader).historyLine(request, 0).Outcome; got != want {
			t.Errorf("status %d in place of %d: got the outcome %q, want %q", request.Status, request.DefaultStatus, got, want)
		}
	}
}
