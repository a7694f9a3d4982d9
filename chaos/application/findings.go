package application

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/reserves"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// These are the names of the doubts that this package raises, and of one that a trace reports.
const (
	doubtUnhealthy        = "unhealthy-before"
	doubtProfile          = "dns-profile"
	doubtAlarmWithoutData = "alarm-without-data"
)

// Dependencies returns what the application has been found to depend on so far.
func (a *Application) Dependencies() []Dependency { return slices.Clone(a.dependencies) }

// ExternalCalls describes each connection that has left the simulation.
func (a *Application) ExternalCalls() []string { return slices.Clone(a.externalCalls) }

// recordDependencies adds the resources of a survey, and of the latest surveys of all calls, to the dependencies. Those
// that only the moved client needs are left out, because they are no part of the user's question.
func (a *Application) recordDependencies(request *survey, serving []*call, isHealthy bool) {
	add := func(d *adminv1.Dependency, inUse bool, seenIn string) {
		described := a.labels.describe(d)
		described.Standby = described.Standby || !inUse || !isHealthy
		described.SeenIn = seenIn
		if !described.Standby {
			a.servesWhenHealthy[keyOf(d)] = true
		}
		if !a.moved {
			a.dependencies.add(described)
		}
	}
	for _, d := range request.GetDependencies() {
		add(d, true, "")
	}
	for _, c := range a.calls.calls {
		inUse := c.routine && slices.Contains(serving, c)
		for _, s := range c.current {
			if host := s.GetClient(); host != nil && c.source != a.source && !a.reached[keyOf(host)] {
				add(host, inUse, a.describeCall(c))
			}
			for _, d := range s.GetDependencies() {
				add(d, inUse, a.describeCall(c))
			}
		}
		if c.external && !slices.Contains(a.externalCalls, a.describeCall(c)) {
			a.externalCalls = append(a.externalCalls, a.describeCall(c))
		}
	}
	for _, d := range a.calls.awsCalls {
		d.SeenIn = "a program calls " + d.Name + " in " + d.Region
		d.Standby = !isHealthy
		a.dependencies.add(d)
	}
}

// recordDoubts adds the doubts and the gaps of the healthy application's paths to the findings.
func (a *Application) recordDoubts(request *survey) {
	for _, c := range a.calls.calls {
		if problem := a.problemOfTrace(c); problem != "" {
			a.findings.AddDoubt(reserves.DoubtUntraced, "The sweep may miss what lies behind one call: %s, but %s.", a.describeCall(c), problem)
		}
	}
	for _, service := range a.untracedAWSCalls() {
		a.findings.AddDoubt(reserves.DoubtUntraced, "A program calls %s in %s. If that is a server or the client, "+
			"its network path out of its VPC was not tried, because it uses a proxy, or runs on another machine than the cluster.",
			service.Name, service.Region)
	}
	a.reviewAWSCalls()
	for _, s := range a.withCalls(request) {
		for _, doubt := range s.doubts {
			a.findings.AddDoubt(doubt.GetName(), "%s", doubt.GetText())
		}
		if s.GetTruncated() {
			a.findings.AddDoubt(reserves.DoubtUntraced, "A request has more paths than a trace follows.")
		}
		for _, gap := range s.GetGaps() {
			a.findings.Exclude("%s", gap)
		}
	}
}

// untracedAWSCalls returns the AWS services that a program in a VPC may have called in a way that outages do not affect.
func (a *Application) untracedAWSCalls() []Dependency {
	isProgram := func(d Dependency) bool { return d.Kind == serverNoun || d.Fault == fault.Target }
	if !slices.ContainsFunc(a.dependencies, isProgram) && (!a.hasCommand() || a.place.VPC == "") {
		return nil
	}
	return a.calls.anonymousAWSCalls
}

// problemOfTrace says why the trace of a call may stop short of what the call reaches, or returns an empty string.
func (a *Application) problemOfTrace(c *call) string {
	switch {
	case c.caller.client == "":
		return "the caller is unknown"
	case c.err != nil:
		return "its trace failed: " + strings.TrimSuffix(c.err.Error(), ".")
	case c.tooManyRoutes:
		return fmt.Sprintf("it has more than %d different URLs", maxRoutesPerCall)
	case !c.routine || c.kind != adminv1.FlowKind_FLOW_KIND_CONNECTION || c.external:
		return ""
	}
	for _, s := range c.current {
		if stops := s.selectedStops(); len(stops) > 0 && !s.reachable && len(c.routes) > 0 {
			return "its trace is stopped at " + reserves.DescribeHop(stops[0])
		}
		if !c.sawRequest && s.endsBeforeRequest {
			return "no request was reported for that host name"
		}
	}
	return ""
}

// recordUnhealthy adds a doubt for each part of the application that is out of service before the first fault.
func (a *Application) recordUnhealthy(request *survey) {
	surveys := []*survey{request}
	for _, c := range request.calls {
		surveys = append(surveys, c.now)
	}
	for _, s := range surveys {
		for _, clause := range a.labels.unhealthyParts(s) {
			a.findings.AddDoubt(doubtUnhealthy, "The application was unhealthy before any fault: %s.", clause)
		}
	}
}

// recordInnerErrors adds a doubt for each call of a backend that fails before the first fault. Requests before the time
// steady do not count, because the application may have been starting.
func (a *Application) recordInnerErrors(serving []*call, steady time.Time) {
	for _, c := range serving {
		switch r := c.lastError; {
		case c.source == a.source && c.caller.isProgram():
		case r.at.After(steady):
			problem := fmt.Sprintf("%s %s fails %s", r.GetMethod(), r.GetUrl(), reserves.DescribeStatus(r.GetErrorStatus()))
			reserves.AddFailedCallDoubt(&a.findings, a.describeCall(c), problem)
		case c.routine && c.kind == adminv1.FlowKind_FLOW_KIND_LOOKUP && reserves.IsAPIName(c.host):
			if hop := reserves.FailedHop(c.kind, c.current[0].paths); hop != nil {
				reserves.AddFailedCallDoubt(&a.findings, a.describeCall(c), "is stopped at "+reserves.DescribeHop(hop))
			}
		}
	}
}

// unhealthyParts describes the targets and the records of a survey that fail their health checks, or cannot serve.
func (l labels) unhealthyParts(s *survey) (clauses []string) {
	for _, d := range s.GetDependencies() {
		if d.GetUnhealthy() && d.GetTargetState() != "draining" {
			group := l.of(d.GetTargetGroup(), d.GetRegion())
			clauses = append(clauses, fmt.Sprintf("the target %s of %s is %s", l.describe(d).Name, group, d.GetTargetState()))
		}
	}
	for _, c := range s.candidates() {
		stop := s.stopAmong(c.GetAddresses())
		switch {
		case c.GetRecord() == "":
		case !c.GetHealthy():
			clauses = append(clauses, c.GetRecord()+" fails its health check")
		case stop != nil && stop.GetKind() != hopkind.Name:
			clauses = append(clauses, c.GetRecord()+" leads to a standby that stops the request at "+reserves.DescribeHop(stop))
		}
	}
	return clauses
}

// AddEvidence adds the doubts, the scope and the limits of measurements to their result.
func (a *Application) AddEvidence(result *evidence.Result, recoveries ...*Recovery) {
	for _, doubt := range a.findings.Doubts {
		result.AddDoubt(doubt.Name, "%s", doubt.Text)
	}
	if a.calls.incomplete != "" {
		result.AddDoubt(reserves.DoubtUntraced, "Some calls of the application may be missing, because %s.", a.calls.incomplete)
	}
	a.addReserveDoubts(result)
	a.addEvidenceOfProfile(result, recoveries)
	result.Accept(a.cfg.Accept)
	for _, text := range a.findings.Scope {
		result.Exclude("%s", text)
	}
	for _, text := range a.externalCalls {
		result.Exclude("What lies outside the simulation: %s.", text)
	}
	result.AddLimit("Other requests and callers, the bodies of responses, and latencies below the timeout.")
	result.AddLimit("Calls that the application did not make during the run.")
	if !a.hasCommand() {
		result.AddLimit("Your own client's retries and open connections. The built-in client has neither.")
	}
	if a.cfg.Client.Persistent {
		result.AddLimit("Requests for which the program prints no line on standard output, for example because a thread hangs or dies.")
		result.AddLimit("Addresses to which the program had no connection.")
	}
}

// addEvidenceOfProfile says what the recovery times mean on AWS, if the DNS profile has shorter delays.
func (a *Application) addEvidenceOfProfile(result *evidence.Result, recoveries []*Recovery) {
	const advice = "Start the cluster with --dns-profile aws, and shorten the wait with --dns-speed."
	var longest staleness.Duration
	exceeds := false
	for _, r := range recoveries {
		if r == nil || r.Status != evidence.Observed {
			continue
		}
		if r.needsHealthChecks && a.clock.profile == instantProfile {
			result.AddDoubt(doubtProfile, "A recovery needed health checks or DNS, which take no time under the DNS profile instant. %s", advice)
		} else if r.LongestOnAWS != nil {
			longest = max(longest, *r.LongestOnAWS)
			exceeds = exceeds || *r.LongestOnAWS > staleness.Duration(r.bound)
		}
	}
	const times = "The times come from the DNS profile %s. With AWS's delays, a recovery can take %v"
	switch {
	case exceeds:
		result.AddDoubt(doubtProfile, times+", which exceeds the limit. %s", a.clock.profile, longest, advice)
	case longest > 0:
		result.Exclude(times+", which is within the limit.", a.clock.profile, longest)
	}
}
