package console

import (
	"cmp"
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// stageLog is the panel with the latest logged requests of a stage.
type stageLog struct {
	// Status and Path are the filters that the user has typed.
	Status, Path string
	// Enabled is true if the stage has an access log or an execution log.
	Enabled bool
	// Requests holds the newest requests first.
	Requests []*edgev1.LoggedRequest
	// Incomplete is true if an edge has newer requests than the page has read.
	Incomplete bool
	// Unreached maps each edge that did not respond to the reason.
	Unreached map[string]string
	// Problem is the reason why the log could not be read.
	Problem string
}

const (
	// shownRequests is the number of requests that the log of a stage shows.
	shownRequests = 25
	// maxLogPages limits the pages that are read from each edge. An edge returns its oldest requests first.
	maxLogPages = 4
)

// stageLog reads a stage's log from the edges. If that fails, the panel shows the reason, and the rest of
// the page still works.
func (v *visit) stageLog(api string, stage *apigatewayv1.Stage) stageLog {
	log := stageLog{
		Status:  v.r.FormValue("status"),
		Path:    v.r.FormValue("path"),
		Enabled: stage.GetAccessLogSettings() != nil,
	}
	for _, setting := range stage.GetMethodSettings().GetEntries() {
		if cmp.Or(setting.GetLoggingLevel(), "OFF") != "OFF" {
			log.Enabled = true
		}
	}
	if !log.Enabled {
		return log
	}
	query := &edgev1.LogQuery{ApiId: api, Stage: stage.GetStageName(), Status: log.Status, Path: log.Path, After: map[string]uint64{}}
	for range maxLogPages {
		answer, err := v.admin.ReadLogs(v.ctx, &adminv1.ReadLogsRequest{Query: query})
		if err != nil {
			log.Problem = apierr.FromGRPC(err).Message
			break
		}
		log.Unreached = answer.GetUnreached()
		log.Incomplete = false
		for _, edge := range slices.Sorted(maps.Keys(answer.GetPages())) {
			page := answer.GetPages()[edge]
			log.Requests = append(log.Requests, page.GetRequests()...)
			log.Incomplete = log.Incomplete || page.GetMore()
			query.After[edge] = page.GetNext()
		}
		if !log.Incomplete {
			break
		}
	}
	slices.SortFunc(log.Requests, func(a, b *edgev1.LoggedRequest) int { return cmp.Compare(b.GetTimeUnixNano(), a.GetTimeUnixNano()) })
	log.Requests = log.Requests[:min(len(log.Requests), shownRequests)]
	return log
}
