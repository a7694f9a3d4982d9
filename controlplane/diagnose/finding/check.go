package finding

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// pageDuration is the time after which Check begins no further API. It counts from the first result, because the first API
// also pays for reading the project.
const pageDuration = time.Second

// Project holds what a check needs.
type Project struct {
	access.Config
	// EditedSince reports whether an API has been edited since one of its deployments was created.
	EditedSince func(v *state.View, api *statev1.Record, deploymentID string) bool
}

// check holds what the reviews of all APIs share.
type check struct {
	*access.Survey
	editedSince func(v *state.View, api *statev1.Record, deploymentID string) bool
	warnings    func() []*adminv1.Finding
}

// Check returns the access to one page of APIs, and the findings about them. The first page also has the findings that
// concern no single API. A request for only some methods or clients yields no findings.
func Check(ctx context.Context, project Project, req *adminv1.CheckRequest) (*adminv1.CheckResponse, error) {
	c := &check{Survey: access.NewSurvey(ctx, project.Config, req), editedSince: project.EditedSince}
	c.warnings = sync.OnceValue(c.readWarnings)

	chosen := slices.DeleteFunc(slices.Clone(c.APIs), func(a *access.API) bool {
		return len(req.GetApiIds()) > 0 && !slices.Contains(req.GetApiIds(), a.ID)
	})
	response := c.NewResponse()
	response.TotalApis = uint32(len(chosen))
	remaining := slices.DeleteFunc(chosen, func(a *access.API) bool { return a.ID <= req.GetPageToken() })
	reports, err := c.reportOnPage(ctx, remaining)
	if err != nil {
		return nil, err
	}
	for _, r := range reports {
		response.Apis = append(response.Apis, r.api)
		response.Findings = append(response.Findings, r.findings...)
		response.Scope = distinct.Append(response.Scope, r.scope...)
	}
	if len(reports) < len(remaining) {
		response.NextPageToken = remaining[len(reports)-1].ID
	}
	if len(req.GetMethods())+len(req.GetClients()) > 0 {
		response.Findings = nil
	} else if req.GetPageToken() == "" {
		ofProject, err := c.reviewProject()
		if err != nil {
			return nil, err
		}
		response.Findings = slices.Concat(response.Findings, c.warnings(), ofProject)
	}
	return response, nil
}

// reportOnPage returns the reports on the first APIs, and on at least one.
func (c *check) reportOnPage(ctx context.Context, apis []*access.API) ([]*report, error) {
	var firstResult atomic.Pointer[time.Time]
	group, ctx := errgroup.WithContext(ctx)
	// A trace spends a part of its time waiting for edges and DNS servers.
	group.SetLimit(2 * runtime.GOMAXPROCS(0))
	reports := make([]*report, len(apis))
	begun := 0
	for i, a := range apis {
		if at := firstResult.Load(); at != nil && (time.Since(*at) > pageDuration || ctx.Err() != nil) {
			break
		}
		begun++
		group.Go(func() (err error) {
			reports[i], err = c.reportOn(a)
			firstResult.CompareAndSwap(nil, new(time.Now()))
			return err
		})
	}
	return reports[:begun], group.Wait()
}

// report is the result for one API.
type report struct {
	api      *adminv1.CheckedApi
	findings []*adminv1.Finding
	scope    []string
}

// add adds the findings of a kind, except for those that the report already has.
func (r *report) add(k Kind, problems ...problem) {
	for _, p := range problems {
		isSame := func(f *adminv1.Finding) bool { return f.GetKind() == k.Name && f.GetCause() == p.cause }
		if !slices.ContainsFunc(r.findings, isSame) {
			r.findings = append(r.findings, k.findingOf(p, r.api.GetId()))
		}
	}
}

// reportOn examines an API, and applies the rules to each of its stages.
func (c *check) reportOn(a *access.API) (*report, error) {
	checked, results, err := c.Examine(a)
	if err != nil {
		return nil, err
	}
	all := &report{api: checked}
	for _, k := range kinds {
		if len(results) == 0 && k.withoutStage != nil {
			all.add(k, k.withoutStage(c, a)...)
		}
	}
	for i, result := range results {
		newReview(c, result, checked.GetStages()[i]).addTo(all)
	}
	return all, nil
}

// reviewProject applies the rules that concern no single API.
func (c *check) reviewProject() (findings []*adminv1.Finding, err error) {
	for _, k := range kinds {
		if k.inProject == nil {
			continue
		}
		problems, err := k.inProject(c)
		if err != nil {
			return nil, err
		}
		for _, p := range problems {
			findings = append(findings, k.findingOf(p, ""))
		}
	}
	return findings, nil
}
