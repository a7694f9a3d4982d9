package functioncheck

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/posternhq/postern/dataplane/edge"
	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/deploy/function/deployed"
	"github.com/posternhq/postern/internal/pattern"
)

// evidence is what the edge and the runner have seen of a function.
type evidence struct {
	// call has no Timeout if the edge's timeout does not matter, and no Request if the facts cover several.
	call  edge.Call
	facts deployed.Facts
	// isTrial is true if the request was made up. The following fields concern only such a request.
	isTrial      bool
	isAuthorizer bool
	// lacksEvent is true if the function got an empty event, because the edge could build none.
	lacksEvent bool
	hasEnded   bool
	// waited is the longest timeout for which the trial would have waited.
	waited time.Duration
}

// result is the conclusion from evidence.
type result struct {
	problems []problem
	// omission says why a trial proves nothing. It continues the phrase "The functions A and B, which".
	omission string
	hasRun   bool
}

// problem is a failure that Postern has diagnosed.
type problem struct {
	// isCertain is true if real requests fail on AWS too.
	isCertain  bool
	isBlocked  bool
	cause, fix string
}

func found(p problem) result { return result{problems: []problem{p}} }

// worstProblem returns the first certain problem, or else the first one, or nil.
func worstProblem(all []problem, ignoreBlocked bool) *problem {
	all = slices.DeleteFunc(slices.Clone(all), func(p problem) bool { return p.isBlocked && ignoreBlocked })
	if len(all) == 0 {
		return nil
	}
	return &all[max(0, slices.IndexFunc(all, func(p problem) bool { return p.isCertain }))]
}

// marshalError is the type of the error with which Lambda's runtime for Python rejects a result that is not JSON.
const marshalError = "Runtime.MarshalError"

// judge applies these rules:
//
//   - Code that cannot be loaded is a defect, because it fails for every request.
//   - A malformed response and a failed import inside the handler are defects if the command's request has met them. A
//     made-up request may take a path that real requests do not, so it only raises a doubt.
//   - A blocked connection is a doubt, because the function may be able to do without the connection. So is a timeout,
//     because Lambda's speed is not known.
//   - After a hindrance, a function takes its path for errors. A made-up request then proves nothing but a blocked
//     connection, and a defect that the command has met becomes a doubt.
//   - A function's own exception proves nothing.
func (e evidence) judge() result {
	if e.facts.Blocked != "" && !e.lacksEvent {
		destination := printable(e.facts.Blocked)
		return found(problem{
			isBlocked: true,
			cause:     fmt.Sprintf("%s, its connection to %s was blocked: %s.", e.occasion(), destination, e.facts.BlockedBy),
			fix: "Give the function's subnets a route to that destination, and allow the connection in its security groups. " +
				"Accept this doubt if real requests need no such connection.",
		})
	}
	if e.isTrial && e.facts.Hindrance != "" {
		return result{omission: printable(e.facts.Hindrance) + " while isolated"}
	}
	for _, failure := range e.facts.Failures {
		if judged := e.judgeImport(failure); failure.Import != "" && (e.isTrial || judged.problems != nil) {
			return judged
		}
	}
	if e.lacksEvent {
		return result{omission: "got no realistic event, because the mappings yield none for a made-up request"}
	}
	if reason := e.malformed(); reason != "" {
		return found(problem{
			isCertain: !e.isTrial && e.facts.Hindrance == "",
			cause:     fmt.Sprintf("%s, its response was malformed: %s.", e.occasion(), printable(reason)),
			fix:       "Correct what the handler returns. API Gateway sends the client a server error instead.",
		})
	}
	if limit, owner := e.timeLimit(); e.exceeds(limit) {
		return found(problem{
			cause: fmt.Sprintf("%s, it did not respond within %s timeout of %v, not counting its start.", e.occasion(), owner, limit),
			fix:   "Find out what the handler waits for, or raise the timeout.",
		})
	}
	return result{omission: e.inconclusiveEnd()}
}

// occasion returns the words that begin the cause of a problem.
func (e evidence) occasion() string {
	switch {
	case e.isTrial:
		return "For a made-up request to " + e.call.Request
	case e.call.Request != "":
		return "For the command's request to " + e.call.Request
	}
	return "For a request of the command"
}

// unprovenImports gives the reasons why a failed import may be due to this machine.
var unprovenImports = map[function.ImportFailure]string{
	function.ImportProvided: "needed a package that Lambda provides and this machine lacks",
	function.ImportNative:   "needed compiled code, which may be meant for another platform or interpreter",
	function.ImportVersion:  "may need another version of the interpreter than this machine has",
	function.ImportPath:     "loaded code from a path that only Lambda has",
}

func (e evidence) judgeImport(failure function.Report) result {
	message := printable(failure.Described().ErrorMessage)
	fix := "Correct the code, or the function's handler setting."
	switch {
	case failure.Import == function.ImportMissing && e.facts.LacksCode:
		return result{omission: "may need a layer or a file system whose content is not here (" + message + ")"}
	case failure.Import == function.ImportMissing:
		fix = "Add the module to the function's archive or to a layer, or correct its name."
	case failure.Import != function.ImportBroken:
		return result{omission: unprovenImports[failure.Import] + " (" + message + ")"}
	}
	p := problem{isCertain: e.facts.Hindrance == "", cause: "It cannot load its code: " + message + ".", fix: fix}
	if failure.RequestID != "" {
		p.isCertain = p.isCertain && !e.isTrial
		p.cause = e.occasion() + ", an import failed: " + message + "."
	}
	return found(p)
}

// malformed returns why the edge or the runtime has rejected the function's result, or "".
func (e evidence) malformed() string {
	for _, failure := range e.facts.Failures {
		if described := failure.Described(); described.ErrorType == marshalError && !e.isAuthorizer {
			return described.ErrorMessage
		}
	}
	if len(e.facts.Failures) > 0 {
		// The output of a streaming function ends early if the function fails.
		return ""
	}
	return e.call.Malformed
}

// timeLimit returns the shorter of the function's timeout and the edge's.
func (e evidence) timeLimit() (limit time.Duration, owner string) {
	limit = time.Duration(e.facts.Configuration.GetTimeout()) * time.Second
	if e.call.Timeout > 0 && e.call.Timeout < limit {
		return e.call.Timeout, "API Gateway's"
	}
	return limit, "its"
}

// exceeds reports whether an event would have exceeded a limit on an idle and faster machine too.
func (e evidence) exceeds(limit time.Duration) bool {
	if e.facts.Reports == 0 || e.facts.Hindrance != "" || e.isTrial && limit > e.waited {
		return false
	}
	own := deployed.OwnTime(e.facts.Slowest) - e.facts.Served
	// A process that is killed at the limit has always spent a little of that time on this machine's account.
	return own > limit || e.facts.Slowest.TimedOut && own > limit*9/10
}

// inconclusiveEnd returns an omission if a function has not responded, although no rule applies.
func (e evidence) inconclusiveEnd() string {
	if len(e.facts.Failures) == 0 && e.hasEnded {
		return ""
	}
	if len(e.facts.Failures) == 0 || e.facts.Failures[0].TimedOut {
		return "did not respond in the time that the check allows, possibly because this machine is busy"
	}
	failure := e.facts.Failures[0]
	errorType := printable(failure.Described().ErrorType)
	switch {
	case failure.RequestID == "":
		return fmt.Sprintf("failed while loading, possibly only here (%s: %s)", errorType, printable(failure.Described().ErrorMessage))
	case e.isAuthorizer:
		// An authorizer rejects a made-up token with an exception.
		return ""
	}
	return "loaded, and then failed for a made-up request (" + errorType + ")"
}

// taskDirectory matches the temporary directory that stands for /var/task.
var taskDirectory = pattern.Lazy(`/[^\s'"]*/postern-[^/\s]+/task\b`)

const maxMessage = 300

// printable returns the first line of a text that a function has produced, without control characters.
func printable(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	runes := []rune(strings.TrimSuffix(taskDirectory().ReplaceAllLiteralString(line, "/var/task"), "."))
	if len(runes) > maxMessage {
		runes = append(runes[:maxMessage], '…')
	}
	for i, r := range runes {
		if !unicode.IsPrint(r) {
			runes[i] = ' '
		}
	}
	return string(runes)
}
