package relay

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/clock"
)

// authorize evaluates the caller's policies for a request. It returns AWS's message if they deny the
// request, and "" if they allow it.
func (r *Relay) authorize(v *state.View, caller *identity.Holder, q *request) (denial string, err error) {
	held, err := caller.Held(v, &r.policies)
	if err != nil {
		return "", misconfigured("%v", err)
	}
	for _, needed := range q.permissions() {
		asked := &policy.Request{Action: needed.action, Resource: []byte(needed.resource), Time: clock.Now()}
		caller.Describe(asked)
		asked.Set(policy.KeySecureTransport, "true")
		asked.Set(policy.KeyRequestedRegion, q.region)
		asked.Set(policy.KeyResourceAccount, caller.Account)
		if prefix := q.URL.Query()["prefix"]; prefix != nil {
			asked.SetContext("s3:prefix", prefix...)
		}
		all := held.Ask(asked)
		all.SameAccount = true
		all.Resource = identity.BucketVerdict(v, caller.Account, asked)
		if outcome := all.Outcome(); !outcome.Allowed() {
			return denialMessage(caller, needed, outcome), nil
		}
		if parts := strings.SplitN(needed.resource, ":", 6); len(parts) == 6 && parts[4] != "" && parts[4] != caller.Account {
			return "", misconfigured("%s is not in the account %s, so its own policy must allow the call, and Postern cannot "+
				"evaluate the policies of resources on another server", needed.resource, caller.Account)
		}
	}
	return "", nil
}

func denialMessage(caller *identity.Holder, needed access, outcome policy.Outcome) string {
	source := outcome.Source
	if source != policy.SourceBoundary && source != policy.SourceSession && outcome.Effect != policy.ExplicitDeny {
		source = policy.SourceIdentity
	}
	reason := fmt.Sprintf("because no %s allows the %s action", source, needed.action)
	switch {
	case outcome.Effect == policy.ExplicitDeny && source == policy.SourceIdentity:
		reason = "with an explicit deny in an identity-based policy"
	case outcome.Effect == policy.ExplicitDeny:
		reason = "with an explicit deny in a " + source.String()
	}
	return fmt.Sprintf("User: %s is not authorized to perform: %s on resource: %s %s", caller.ARN(), needed.action, needed.resource, reason)
}
