package apigateway

import (
	"context"
	"log/slog"

	"github.com/posternhq/postern/controlplane/service/apigateway/difference"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// policyChange holds a stage's current resource policy (live), and the policy that a new deployment gives
// it (next).
type policyChange struct {
	api, stage string
	// under is the prefix that the ARNs of all the stage's methods share.
	under      string
	live, next string
	attachment *diff.Attachment
}

// changeOfPolicy returns the policy change that a deployment of the API to a
// stage causes. It returns nil if the stage does not exist yet or the text of
// the policy is the same.
func changeOfPolicy(a *restAPI, stage string) *policyChange {
	served := a.child(statev1.Type_TYPE_STAGE, stage).GetStage()
	live := a.child(statev1.Type_TYPE_DEPLOYMENT, served.GetDeploymentId()).GetDeployment().GetRestApi()
	if live == nil || live.GetPolicy() == a.GetPolicy() {
		return nil
	}
	return &policyChange{
		api: a.GetId(), stage: stage,
		under: "arn:" + policy.PartitionOf(a.who.Region) + ":execute-api:" + a.who.Region + ":" + a.who.Account +
			":" + a.GetId() + "/" + stage + "/",
		live: live.GetPolicy(), next: a.GetPolicy(),
		attachment: diff.ToAPI(isPrivate(a.RestApi), difference.Authorizations(a.content())...),
	}
}

// changeBudget limits the work of comparing a stage's old and new resource policies for the log (see
// policyChange). The comparison takes a few milliseconds for ordinary policies, and the limit stops
// adversarial ones after about 0.1 s.
const changeBudget = 2_000_000

// log logs which requests a committed deployment newly allows and denies.
// Errors and panics of the comparison are only logged: the deployment has
// already succeeded.
func (c *policyChange) log(ctx context.Context, logger *slog.Logger) {
	if c == nil || !logger.Enabled(ctx, slog.LevelInfo) {
		return
	}
	logger = logger.With("api_id", c.api, "stage", c.stage)
	defer func() {
		if p := recover(); p != nil {
			logger.Error("can't compare policies", "panic", p)
		}
	}()
	r, err := c.compare()
	if err != nil {
		logger.Error("can't compare policies", "error", err)
		return
	}
	attrs := []slog.Attr{slog.String("verdict", string(r.Verdict))}
	for _, w := range []struct {
		name    string
		witness *diff.Witness
	}{
		{"newly_allowed", r.NewlyAllowed}, {"newly_denied", r.NewlyDenied},
		{"newly_explicit", r.NewlyExplicit}, {"newly_silent", r.NewlySilent},
	} {
		if w.witness != nil {
			attrs = append(attrs, slog.String(w.name, w.witness.Summary()))
		}
	}
	if len(r.Undecided) > 0 {
		attrs = append(attrs, slog.Any("undecided", r.Undecided), slog.String("reason", r.Reason))
	}
	logger.LogAttrs(ctx, slog.LevelInfo, "deployment changes the policy of its stage", attrs...)
}

func (c *policyChange) compare() (diff.Result, error) {
	var docs [2]*policy.Document
	for i, text := range []string{c.live, c.next} {
		if text == "" {
			continue
		}
		var err error
		if docs[i], err = policy.Parse([]byte(text)); err != nil {
			return diff.Result{}, err
		}
	}
	return diff.Compare(docs[0], docs[1], diff.Options{Attachment: c.attachment, Under: c.under, Budget: changeBudget})
}
