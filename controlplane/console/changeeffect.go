package console

import (
	"slices"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// pendingEffects holds the effects of committed writes that start later, such as a new endpoint becoming available.
type pendingEffects []*adminv1.PendingEffect

func (v *visit) pendingEffects() (pendingEffects, error) {
	if v.cfg.ScheduledEffects == nil {
		return nil, nil
	}
	return v.cfg.ScheduledEffects(v.ctx)
}

// of returns the reasons of the pending effects on the records that a write changed.
func (p pendingEffects) of(e *adminv1.AuditEvent) (reasons []string) {
	for _, effect := range p {
		if slices.ContainsFunc(e.GetChanges(), func(c *adminv1.AuditChange) bool { return c.GetId() == effect.GetResource() }) {
			reasons = appendDistinct(reasons, effect.GetReason())
		}
	}
	return reasons
}
