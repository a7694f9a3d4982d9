package admin

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/finding"
	"github.com/posternhq/postern/controlplane/service"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Check finds out who can call each API, and what is wrong. The operator's check covers all accounts.
func (a *server) Check(ctx context.Context, req *adminv1.CheckRequest) (*adminv1.CheckResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	account := a.onlyOf(ctx, v)
	tracer := &server{cfg: a.cfg}
	// The operator's traces follow requests from one account into another.
	tracer.cfg.Guarded = account != ""
	// Asking once spares every trace the wait for an edge that is behind.
	edges := tracer.newTrace(ctx, v, &adminv1.ExplainConnectionRequest{})
	edges.edges.needed = true
	if err := edges.surveyEdges(); err != nil {
		return nil, err
	}
	tracer.cfg.Questions = &storedQuestions{Questions: a.cfg.Questions}
	survey := access.Config{
		View:    v,
		Account: account,
		Explain: func(question *adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			return tracer.newTrace(ctx, v, question).explain()
		},
		SilentEdges: slices.Sorted(maps.Keys(edges.response.GetUnaskedEdges())),
	}
	return finding.Check(ctx, finding.Project{Config: survey, EditedSince: a.cfg.EditedSince}, req)
}

// storedQuestions asks edges and DNS servers only once what many traces of one check have in common: the answers for a
// name, the health of targets, and the edges' versions.
type storedQuestions struct {
	ask.Questions
	// answers holds an *ask.Asked for each encoded query.
	answers sync.Map
}

// Ask implements Questions.
func (s *storedQuestions) Ask(ctx context.Context, domain syncv1.Domain, query *syncv1.Query) (*ask.Asked, error) {
	// The dry run of a request is hardly ever repeated.
	if query.GetProbe().GetHost() != "" {
		return s.Questions.Ask(ctx, domain, query)
	}
	key := encoded(query)
	if asked, isKnown := s.answers.Load(key); isKnown {
		return asked.(*ask.Asked), nil
	}
	asked, err := s.Questions.Ask(ctx, domain, query)
	if err == nil {
		s.answers.Store(key, asked)
	}
	return asked, err
}
