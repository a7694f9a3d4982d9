package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// ListWarnings lists the parts of the configuration that would fail on AWS. The operator sees those of all accounts.
func (a *server) ListWarnings(ctx context.Context, _ *adminv1.ListWarningsRequest) (*adminv1.ListWarningsResponse, error) {
	v, err := service.View(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	answer := &adminv1.ListWarningsResponse{Strict: v.Settings().GetStrict()}
	for _, f := range leniency.Find(v, a.onlyOf(ctx, v)) {
		answer.Warnings = append(answer.Warnings, &adminv1.Warning{
			Kind:        string(f.Kind),
			Account:     f.Subject.Account,
			Region:      f.Subject.Region,
			SubjectType: state.TypeName(f.Subject.Type),
			Subject:     f.Subject.ID,
			Message:     f.Message,
		})
	}
	return answer, nil
}
