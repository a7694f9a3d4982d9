package apigateway

import (
	"context"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/usage"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/quota"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxCalls bounds the call counts that are accepted in an edge's usage report. It is more than an edge can
// count between two reports, and small enough that sums do not overflow.
const maxCalls = 1 << 40

// recordAttempts is how many times RecordUsage tries to commit. It can conflict only with UpdateUsage and
// with reports from other nodes.
const recordAttempts = 8

// RecordUsage adds the call counts that edges have reported to the usage of API keys. It stores each
// report's identity together with the counts, so that it can ignore a repeated report. Only the leader
// calls it. It is background work rather than an API request, so it writes no audit events.
func RecordUsage(ctx context.Context, cfg service.Config, reports []*clusterv1.EdgeUsage) error {
	cfg = cfg.WithDefaults()
	for range recordAttempts {
		v, err := cfg.Cluster.ReadView(ctx)
		if err != nil {
			return err
		}
		txn := usageTxn(v, reports, quota.DayOf(cfg.Now()))
		if len(txn.GetPuts()) == 0 {
			return nil
		}
		if result, err := cfg.Cluster.Propose(ctx, txn); err != nil || result.Refused == nil {
			return err
		}
	}
	return apierr.New(apierr.KindUnavailable, "", "The usage of API keys is being modified concurrently")
}

// usageTxn returns the Txn that records the reports that are not yet recorded in v.
func usageTxn(v *state.View, reports []*clusterv1.EdgeUsage, today int32) *statev1.Txn {
	txn := &statev1.Txn{}
	put := func(k state.Key, u *statev1.Usage) {
		txn.Guards = append(txn.Guards, &statev1.Guard{Key: k.Proto(), ModifyIndex: v.Get(k).GetModifyIndex()})
		txn.Puts = append(txn.Puts, state.NewRecord(k, u))
	}
	last := make(map[string]*statev1.UsageReport)
	records := make(map[string]usage.Record)
	for _, r := range reports {
		edge, made := state.Key{Type: statev1.Type_TYPE_USAGE, ID: r.GetEdge()}, r.GetUsage()
		known := last[edge.ID]
		if known == nil {
			known = v.Get(edge).GetUsage().GetLastReport()
		}
		if r.GetEdge() == "" || known.GetRun() == made.GetRun() && made.GetSequence() <= known.GetSequence() {
			continue
		}
		if last[edge.ID] == nil {
			last[edge.ID] = &statev1.UsageReport{}
			put(edge, &statev1.Usage{LastReport: last[edge.ID]})
		}
		last[edge.ID].Run, last[edge.ID].Sequence = made.GetRun(), made.GetSequence()
		for _, c := range made.GetCalls() {
			if c.GetCount() <= 0 || c.GetCount() > maxCalls || c.GetDay() < today-usage.KeptDays || c.GetDay() > today+1 {
				continue
			}
			id := c.GetUsagePlanId() + "/" + c.GetKeyId()
			record, ok := records[id]
			if !ok {
				member := v.Find(statev1.Type_TYPE_USAGE_PLAN_KEY, "", id)
				if member == nil {
					// Skip these calls, because the API key is no longer in the usage plan.
					continue
				}
				k := state.KeyOf(member.GetKey())
				plan := v.Get(state.Key{Type: statev1.Type_TYPE_USAGE_PLAN, Account: k.Account, Region: k.Region, ID: c.GetUsagePlanId()})
				k.Type = statev1.Type_TYPE_USAGE
				record = usage.Copy(v.Get(k).GetUsage(), plan.GetUsagePlan().GetQuota(), today)
				records[id] = record
				txn.Guards = append(txn.Guards, service.GuardUnchanged(member))
				put(k, record.Usage)
			}
			record.Add(c.GetDay(), c.GetCount())
		}
	}
	return txn
}

// clearedAtOnce is the maximum number of records that ClearUsage changes in one transaction.
const clearedAtOnce = 500

// ClearUsage deletes usage that is older than the retention period, and the records about edges that no
// longer exist. The leader calls it periodically.
func ClearUsage(ctx context.Context, cfg service.Config) error {
	cfg = cfg.WithDefaults()
	v, err := cfg.Cluster.ReadView(ctx)
	if err != nil {
		return err
	}
	today := quota.DayOf(cfg.Now())
	old := slices.Collect(func(yield func(*statev1.Record) bool) {
		for r := range v.All(statev1.Type_TYPE_USAGE) {
			days := r.GetUsage().GetDays()
			edge := r.GetKey().GetAccount() == "" && v.Get(state.Key{Type: statev1.Type_TYPE_PLACE, ID: r.GetKey().GetId()}) == nil
			if (edge || len(days) > 0 && days[0].GetDay() < today-usage.KeptDays) && !yield(r) {
				return
			}
		}
	})
	for part := range slices.Chunk(old, clearedAtOnce) {
		txn := &statev1.Txn{}
		for _, r := range part {
			txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
			if left := usage.Copy(r.GetUsage(), nil, today); len(left.GetDays()) > 0 {
				txn.Puts = append(txn.Puts, &statev1.Record{Key: r.GetKey(), Value: &statev1.Record_Usage{Usage: left.Usage}})
			} else {
				txn.Deletes = append(txn.Deletes, r.GetKey())
			}
		}
		if result, err := cfg.Cluster.Propose(ctx, txn); err != nil || result.Refused != nil {
			// Give up for now. The next periodic call of ClearUsage starts over from the current state.
			return err
		}
	}
	return nil
}
