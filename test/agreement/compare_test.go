package agreement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// maxAttempts limits how often an explanation is repeated because a loaded machine has delayed an edge's answer.
const maxAttempts = 10

// comparison holds everything that was said about one request, and everything that happened to it.
type comparison struct {
	request     request
	explanation *explanation
	// command is nil if the command was not run.
	command *commandResult
	// headline is "" if the map cannot show the request.
	headline string
	// checked is what `postern check` promises for the request, or "".
	checked  access.Verdict
	outcomes []outcome
}

// compare explains a request, sends it, and reports any disagreement.
func (r *run) compare(w *world, q request, withCommand bool) {
	if q.caller.isFunction && r.fault.isOutage {
		// A function that is down cannot be asked to send a request.
		return
	}
	m := w.compose(q)
	c := &comparison{request: q, checked: w.checked.promise(w, q, m)}
	selected := w.selection(q, m)
	var err error
	r.concurrently(3, func(i int) {
		switch {
		case i == 0:
			if c.explanation, err = r.explain(w, m); err == nil {
				c.outcomes = r.sendSeveral(w, q, m, c.explanation)
			}
		case i == 1:
			c.headline = w.readMap(q, m)
		case withCommand:
			c.command = r.runWhy(w, m)
		}
	})
	if r.tally.count(labelBroken) > 0 {
		return
	}
	if err != nil {
		r.report(w, m, c, []string{"explanation: " + err.Error()})
		return
	}
	if w.selection(q, m) != selected {
		// A periodic health check has changed the answer between the explanation and the requests.
		r.compare(w, q, withCommand)
		return
	}
	r.tally.record(c, r.fault)
	if problems := c.disagreements(); len(problems) > 0 {
		// The barrier does not wait until a change of health has passed through DNS.
		if later, err := r.explain(w, m); err == nil && haveOtherAddresses(c.explanation, later) {
			r.compare(w, q, withCommand)
			return
		}
		r.report(w, m, c, problems)
	} else if *logEach || q.goal.row != "" && !c.meetsGoal() && r.fault == healthy {
		r.Log(r.describe(w, m, c))
	}
}

// haveOtherAddresses reports whether a name has resolved in two explanations, but to different addresses.
func haveOtherAddresses(a, b *explanation) bool {
	addresses := func(e *explanation) map[string]bool {
		set := map[string]bool{}
		for _, p := range e.GetPaths() {
			set[p.GetAddress()] = true
		}
		return set
	}
	before := addresses(a)
	after := addresses(b)
	return !before[""] && !after[""] && !maps.Equal(before, after)
}

// explain returns an explanation for which all reachable edges were asked, if that is possible. An unasked edge excuses
// almost any outcome, so explain asks again if an edge or the DNS server was only too slow. If the edge stays too slow, the
// verdict is unknown, which no request can contradict. The tally counts these cases.
func (r *run) explain(w *world, m *message) (e *explanation, err error) {
	wasTooSlow := func(edge string) bool {
		return !slices.Contains(r.fault.unreachable, edge) && e.GetUnaskedEdges()[edge] != ""
	}
	for range maxAttempts {
		if e, err = w.explain(m); err == nil && !slices.ContainsFunc(edges, wasTooSlow) {
			return e, nil
		}
	}
	if err == nil {
		r.tally.add(labelTooSlow)
	}
	return e, err
}

// runWhy is like explain, but runs the command.
func (r *run) runWhy(w *world, m *message) (result *commandResult) {
	wasTooSlow := func(edge string) bool {
		return !slices.Contains(r.fault.unreachable, edge) && strings.Contains(result.lastLine, edge+" (")
	}
	for range maxAttempts {
		if result = w.runWhy(m); !slices.ContainsFunc(edges, wasTooSlow) {
			break
		}
	}
	return result
}

// sendSeveral sends the request several times, because each time can take another edge, address, target or source port.
func (r *run) sendSeveral(w *world, q request, m *message, e *explanation) []outcome {
	count := 2
	switch {
	case q.caller.isFunction:
		// Each concurrent invocation would start a process.
		count = 1
	case e.GetVerdict() == adminv1.Verdict_VERDICT_PARTIAL || len(r.fault.unreachable) > 0:
		count = 4
	}
	mayBeDropped := predicts(e, q, outcome{failure: noResponse})
	m.lookupIsDropped = slices.ContainsFunc(e.GetPaths(), dropsLookup)
	outcomes := make([]outcome, count)
	r.concurrently(count, func(i int) {
		outcomes[i] = w.send(q.caller, m, mayBeDropped)
		if outcomes[i].errorType == "AuthorizerConfigurationException" && strings.Contains(w.reasonFor(outcomes[i]), "timeout") {
			// On a loaded machine, a new process of the authorizer can take longer to start than API Gateway waits.
			outcomes[i] = w.send(q.caller, m, mayBeDropped)
		}
	})
	return outcomes
}

func (r *run) report(w *world, m *message, c *comparison, problems []string) {
	r.tally.add(labelDisagreement)
	r.Errorf("disagreement: %s\n%s", strings.Join(problems, "; "), r.describe(w, m, c))
}

func (r *run) describe(w *world, m *message, c *comparison) string {
	var text strings.Builder
	fmt.Fprintf(&text, "seed %d, world %d, fault: %s, changes: %q\n", *seedFlag, w.index, r.fault.name, w.applied)
	fmt.Fprintf(&text, "from %s to %s: postern %.120q\n", c.request.caller, c.request.name, m.whyArguments())
	for _, o := range c.outcomes {
		fmt.Fprintf(&text, "real request: %s: %.300s %s\n", o, o.detail, w.reasonFor(o))
	}
	return text.String() + describe(c.explanation)
}
