package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/model/cause"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// decisionID matches the decision ids that edges generate.
var decisionID = pattern.Lazy(`^[0-9a-hjkmnp-tv-z]{10}$`)

const (
	defaultDecisions = 50
	maxDecisions     = 200
)

// ExplainDecision asks all edges in the cluster for the denied request with the given decision ID. If the
// request failed authentication, it also reports whether the access key is inactive. Edges cannot tell,
// because they never receive inactive keys.
func (a *server) ExplainDecision(ctx context.Context, req *adminv1.ExplainDecisionRequest) (*adminv1.ExplainDecisionResponse, error) {
	id := req.GetId()
	if !decisionID().MatchString(id) {
		return nil, apierr.BadRequest(
			"Invalid decision id %.64q: an answer's x-postern-decision has ten letters and digits, without i, l, o and u",
			id)
	}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Decision{Decision: id}})
	if err != nil {
		return nil, err
	}
	v := a.cfg.Cluster.StaleView()
	for _, r := range asked.Replies {
		d := r.GetAnswer().GetDecision()
		if d == nil {
			continue
		}
		account := a.onlyOf(ctx, v)
		if account != "" {
			if v.Find(statev1.Type_TYPE_REST_API, "", d.GetApiId()).GetKey().GetAccount() != account {
				return nil, apierr.NotFound("no API of account %s has refused a request with decision %s", account, id)
			}
		} else if _, status := identity.Find(v, d.GetAccessKey(), a.cfg.Now()); status == identity.Inactive &&
			d.GetResult() == "unauthenticated" {
			d.Reason += "; the access key is now inactive"
		}
		cause.CompleteDecision(v, d, account)
		return &adminv1.ExplainDecisionResponse{Decision: d}, nil
	}
	return nil, apierr.NotFound("no edge holds decision %s. An edge keeps its last refusals until it stops. %s", id, a.lookedFor(asked))
}

// onlyOf returns the caller's account if the caller may see only that account's APIs. It returns "" if the
// caller may see all APIs, because it is the operator or authentication is off.
func (a *server) onlyOf(ctx context.Context, v *state.View) string {
	if c := service.CallerOf(ctx); a.cfg.Guarded && c.Account != identity.Operator(v) {
		return c.Account
	}
	return ""
}

// lookedFor returns a message for a search that found nothing. The message says which edges were asked, and
// which edges could not be reached.
func (a *server) lookedFor(f *ask.Asked) string {
	asked := map[string]string{}
	for _, r := range f.Replies {
		if s := r.GetAnswer().GetSearch(); s != nil {
			asked[r.GetCarrier()] = fmt.Sprintf("keeps up to %d, has %d", s.GetCapacity(), s.GetKept())
			if s.GetKept() > 0 {
				asked[r.GetCarrier()] += " since " + time.Unix(0, s.GetOldestUnixNano()).UTC().Format(time.RFC3339)
			}
		}
	}
	text := "Asked: " + ask.Listed(asked) + "."
	if missed := a.unreached(f, "edge", func(carrier string) bool { return asked[carrier] != "" }); len(missed) > 0 {
		text += " Not reached: " + ask.Listed(missed) + "."
	}
	return text
}

// ListDecisions returns the latest denied requests of all edges, newest first.
func (a *server) ListDecisions(ctx context.Context, req *adminv1.ListDecisionsRequest) (*adminv1.ListDecisionsResponse, error) {
	q := req.GetQuery()
	if q.GetLimit() > maxDecisions {
		return nil, apierr.BadRequest("Invalid limit %d: must be at most %d", q.GetLimit(), maxDecisions)
	}
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	query := &edgev1.DecisionQuery{
		Account:        a.onlyOf(ctx, v),
		Stage:          q.GetStage(),
		BeforeUnixNano: q.GetBeforeUnixNano(),
		BeforeId:       q.GetBeforeId(),
		Limit:          cmp.Or(q.GetLimit(), defaultDecisions),

		WithoutHealthChecks: q.GetWithoutHealthChecks(),
	}
	if q.GetApiId() != "" {
		api, err := a.scope(v, service.CallerOf(ctx)).API(q.GetApiId())
		if err != nil {
			return nil, err
		}
		query.ApiId = api.GetRestApi().GetId()
	}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Decisions{Decisions: query}})
	if err != nil {
		return nil, err
	}
	answer, heard := &adminv1.ListDecisionsResponse{}, map[string]bool{}
	for _, r := range asked.Replies {
		if list := r.GetAnswer().GetDecisions(); list != nil && !heard[r.GetCarrier()] {
			heard[r.GetCarrier()] = true
			answer.Decisions = append(answer.Decisions, list.GetDecisions()...)
		}
	}
	slices.SortFunc(answer.Decisions, func(a, b *edgev1.Decision) int {
		return cmp.Or(cmp.Compare(b.GetTimeUnixNano(), a.GetTimeUnixNano()), cmp.Compare(b.GetId(), a.GetId()))
	})
	answer.Decisions = answer.Decisions[:min(len(answer.Decisions), int(query.GetLimit()))]
	answer.Unreached = a.unreached(asked, "edge", func(carrier string) bool { return heard[carrier] })
	return answer, nil
}
