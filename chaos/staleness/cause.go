package staleness

import (
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos/history"
)

// undeployedRecordTypes lists the types of records that do not affect an edge until the API is deployed, or that
// never do.
var undeployedRecordTypes = []string{
	"rest-api", "resource", "model", "request-validator", "authorizer", "gateway-response",
	"documentation-part", "documentation-version", "dns-change", "token",
	"stack", "stack-resource", "stack-event", "stack-undo", "change-set", "bucket", "object", "upload",
}

// immediateRecordTypes lists the types of records that change an edge's answers either as soon as the edge has them,
// or not at all.
var immediateRecordTypes = []string{
	"rest-api", "resource", "model", "request-validator", "authorizer", "gateway-response",
	"documentation-part", "documentation-version", "token", "deployment", "stage", "api-key",
	"domain-name", "base-path-mapping", "routing-rules",
}

// onlyImmediateCommits reports whether no commit can have a delayed effect, unless a cache delays it.
func (c *ChangeTracker) onlyImmediateCommits() bool {
	for _, commit := range c.commits {
		if slices.ContainsFunc(commit.Values, func(record string) bool { return !slices.Contains(immediateRecordTypes, record) }) {
			return false
		}
	}
	return true
}

// affectingCommits returns the commits that can affect an edge, or else the first commit.
func (c *ChangeTracker) affectingCommits() []history.Line {
	affecting := slices.DeleteFunc(slices.Clone(c.commits), func(l history.Line) bool {
		return !slices.ContainsFunc(l.Values, func(record string) bool { return !slices.Contains(undeployedRecordTypes, record) })
	})
	if len(affecting) == 0 {
		return slices.Clone(c.commits[:1])
	}
	return affecting
}

// newCauseFinder returns a function that finds the commit which replaced an answer of the edges. The commit's Return
// is the earliest time at which the commit is known to have happened.
//
// A command such as `terraform apply` makes many commits. The responses narrow the cause down to the versions
// after the newest one with that answer. Among these, the function takes the earliest that can affect an edge,
// so that the window is never too short.
func (c *ChangeTracker) newCauseFinder(compared func(answer) answer) func(answer) history.Line {
	lastVersion := map[answer]uint64{}
	for _, s := range c.edges {
		for _, one := range *s {
			a := compared(one.answer)
			lastVersion[a] = max(lastVersion[a], one.version)
		}
	}
	affecting := c.affectingCommits()
	timed := map[int]bool{}
	return func(a answer) history.Line {
		last := lastVersion[compared(a)]
		i := sort.Search(len(affecting), func(i int) bool { return affecting[i].Version > last })
		if i == len(affecting) || c.config.cachesAnswers() || c.answerEndedBefore(affecting[i].Version, compared(a), compared) {
			// The versions of the responses do not show the cause, because a cache may have held the answer. Any
			// commit may be the cause.
			i = 0
		}
		if !timed[i] {
			timed[i] = true
			affecting[i].Return = c.commitTime(affecting[i])
		}
		return affecting[i]
	}
}

// answerEndedBefore reports whether some edge had stopped giving an answer for good before the edge had a version.
func (c *ChangeTracker) answerEndedBefore(version uint64, a answer, compared func(answer) answer) bool {
	for _, s := range c.edges {
		for i, one := range slices.Backward(*s) {
			if compared(one.answer) == a {
				if i+1 < len(*s) && (*s)[i+1].version < version {
					return true
				}
				break
			}
		}
	}
	return false
}

// commitTime returns the earliest time at which a commit is known to have happened. An edge's response can
// prove a commit before the control plane reports it.
func (c *ChangeTracker) commitTime(commit history.Line) int64 {
	at := commit.Return
	for _, s := range c.edges {
		for _, one := range *s {
			if one.version >= commit.Version {
				at = min(at, one.received)
				break
			}
		}
	}
	return at
}

// doubtAboutCause says why something other than the command's commits may have caused the edges' new answer. It returns
// an empty string if there is no such doubt.
func (c *ChangeTracker) doubtAboutCause(old, fresh answer, isNew func(answer) bool) string {
	early, withCommit := c.timingOfChange(isNew)
	switch {
	case early && !withCommit:
		return "The answer changed before the edges had any of the command's commits."
	case !withCommit && fresh.decision == history.Throttled:
		return "The edges began to throttle some time after they had the command's commits, so the measurement's own requests " +
			"may have used up a quota or a burst. A limit of 0 takes effect at once."
	case !withCommit && !c.config.cacheCanDelay(fresh) && c.onlyImmediateCommits():
		return "The answer changed some time after the edges had the command's commits, although such commits take effect at once. " +
			"A changed policy or method takes effect only when the API is deployed."
	case c.expected.Body != "" && c.expected.Status == 0 && fresh.status >= 400 && fresh.status != old.status:
		return "The new answer is an error, " + fresh.text + ". If that is the intended effect, name its status with --expect."
	case c.expected.Body == "" && fresh.masked && fresh.decision == history.Allowed:
		return "The backend fails, although an integration response gives its error the status " + strconv.Itoa(fresh.status) +
			". If that is the intended effect, name a part of the body with --expect-body."
	case c.expected.Body == "" && fresh.masked:
		return "The edges refuse the request, although a gateway response gives the refusal the status " + strconv.Itoa(fresh.status) +
			". If that is the intended effect, name a part of the body with --expect-body."
	case c.config.MethodRemoved && c.config.AccessChanged && c.expected.Body == "":
		return "The command changed the API's access rules, but the request is refused because its method no longer exists. " +
			"Choose another --path, or name a part of the refusal with --expect-body."
	case c.expected.describesResponse():
		return ""
	case fresh.status >= 500:
		return "The new answer is an error, " + fresh.text + ". If that is the intended effect, name its status with --expect."
	case c.config.AccessChanged && fresh.decision == old.decision && fresh.decision == history.Allowed:
		return "The command may have changed the API's access rules, but the request is still allowed, and only its response differs. " +
			"Name the intended effect with --expect or --expect-body."
	case !withCommit && !c.mayBeDelayed(fresh):
		return "The answer did not change when the edges received the command's commits, but later. " +
			"If the new answer is the intended effect, name it with --expect or --expect-body."
	}
	return ""
}

// timingOfChange reports whether an edge gave the new answer before it had any commit, and whether one gave it as soon as
// a commit arrived.
func (c *ChangeTracker) timingOfChange(isNew func(answer) bool) (early, withCommit bool) {
	for _, s := range c.edges {
		i := slices.IndexFunc(*s, func(one sample) bool { return isNew(one.answer) })
		if i <= 0 {
			continue
		}
		before := (*s)[i-1].version
		after := (*s)[i].version
		early = early || after < c.commits[0].Version
		// Concurrent requests can overtake each other, so the neighbor before the switch may have the commit already.
		before = min(before, (*s)[max(i-2, 0)].version)
		arrived := func(l history.Line) bool { return before < l.Version && l.Version <= after }
		withCommit = withCommit || slices.ContainsFunc(c.commits, arrived)
	}
	return early, withCommit
}

// mayBeDelayed reports whether an edge that has a commit can need more time to give the new answer. It can have cached a
// response or an authorizer's result, or a function can still run its old code.
func (c *ChangeTracker) mayBeDelayed(fresh answer) bool {
	isFunction := func(record string) bool { return strings.HasPrefix(record, "function") }
	changesFunction := slices.ContainsFunc(c.commits, func(l history.Line) bool { return slices.ContainsFunc(l.Values, isFunction) })
	return c.config.cachesAnswers() || fresh.decision == history.Denied || changesFunction
}
