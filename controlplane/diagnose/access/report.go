package access

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// report is the result for one API.
type report struct {
	api      *adminv1.CheckedApi
	findings []*adminv1.Finding
	scope    []string
}

func (s *survey) reportOn(a *api) (*report, error) {
	results, err := a.examine()
	if err != nil {
		return nil, err
	}
	var calls []linkedCall
	if a.isPrivate {
		if calls, err = s.linkedCalls(); err != nil {
			return nil, err
		}
	}
	k := a.record.GetKey()
	r := &report{api: &adminv1.CheckedApi{Id: a.id, Label: a.label, Account: k.GetAccount(), Region: k.GetRegion(), Private: a.isPrivate}}
	r.api.Networks = s.summarizeNetworks(results)
	if len(results) == 0 {
		r.findings = append(r.findings, s.undeployed(a))
	}
	for _, result := range results {
		stage := &adminv1.CheckedStage{Name: result.name}
		for _, request := range result.requests {
			stage.Methods = append(stage.Methods, request.key())
		}
		stage.Callers = append(s.describeCallers(result), describeLinkedCallers(result.stage, calls)...)
		stage.Statements = s.decidingRules(result, stage)
		r.api.Stages = append(r.api.Stages, stage)
		(&review{examinedBackends: map[string]bool{}, survey: s, result: result, stage: stage, report: r}).run()
	}
	return r, nil
}

// summarizeNetworks merges the results of all callers in each network.
func (s *survey) summarizeNetworks(results []*stageResult) (networks []*adminv1.NetworkAccess) {
	tallies := map[string]*tally{}
	for _, c := range s.callers {
		tallies[c.networkID()] = &tally{unasked: s.SilentEdges, undeployed: len(results) == 0}
	}
	for _, result := range results {
		for _, c := range result.clients {
			for _, request := range result.requests {
				// A function on the internet has a role, which the internet as a whole lacks.
				if c.caller.vpc != nil || c.caller.kind == kindInternet {
					tallies[c.caller.networkID()].merge(c.tallies[request.key()])
				}
			}
		}
	}
	for _, c := range s.callers {
		if c.kind != kindVPC && c.kind != kindInternet {
			continue
		}
		summary := tallies[c.networkID()].summary()
		n := &adminv1.NetworkAccess{Network: c.networkID(), Verdict: string(summary.verdict), Hint: summary.hint}
		if a := summary.example; a != nil {
			n.Stage = a.stage.name
			n.Host = a.name.Host
			n.Client = a.client.Name
			n.Subnet = a.client.Subnet
			n.SecurityGroups = a.client.Groups
			if a.request.method != (Method{}) {
				n.Method = a.request.method.String()
			}
		}
		networks = append(networks, n)
	}
	return networks
}

// describeCallers lists the access of each caller. The subnets of a VPC appear one by one only if their access differs.
func (s *survey) describeCallers(result *stageResult) (callers []*adminv1.CallerAccess) {
	type variant struct {
		caller *caller
		groups string
	}
	var order []variant
	members := map[variant][]clientAtStage{}
	usual := map[string]string{}
	for _, c := range result.clients {
		// A security group is worth listing only where it changes the access. Clients without groups come first.
		access := essence(s.describeAccess(result.stage, c.clientResult))
		if len(c.Groups) == 0 {
			usual[c.Subnet] = access
		} else if access == usual[c.Subnet] {
			continue
		}
		var groups []string
		for _, id := range c.Groups {
			groups = append(groups, s.labels.of(id))
		}
		v := variant{c.caller, strings.Join(groups, " and ")}
		if members[v] == nil {
			order = append(order, v)
		}
		members[v] = append(members[v], c)
	}
	for _, v := range order {
		suffix := ""
		if v.groups != "" {
			suffix = " with security group " + v.groups
		}
		var each []*adminv1.CallerAccess
		for _, c := range members[v] {
			access := s.describeAccess(result.stage, c.clientResult)
			access.Client = c.Name
			access.Caller = v.caller.String() + " in subnet " + s.labels.of(c.Subnet) + suffix
			each = append(each, access)
		}
		differs := func(a *adminv1.CallerAccess) bool { return essence(a) != essence(each[0]) }
		if len(each) == len(members[variant{v.caller, ""}]) && !slices.ContainsFunc(each, differs) {
			each = each[:1]
			each[0].Caller = v.caller.String() + suffix
		}
		// Nobody expects these clients to get through, so it is not worth saying where they stop.
		if v.groups != "" || v.caller.vpc == nil && result.api.isPrivate {
			each = slices.DeleteFunc(each, func(a *adminv1.CallerAccess) bool { return !hasVerdict(a, isNotBlocked) })
		}
		callers = append(callers, each...)
	}
	return callers
}

func isNotBlocked(v Verdict) bool { return v != Blocked }

// hasVerdict reports whether the verdict for any method matches.
func hasVerdict(a *adminv1.CallerAccess, matches func(Verdict) bool) bool {
	return slices.ContainsFunc(a.GetMethods(), func(m *adminv1.MethodAccess) bool { return matches(Verdict(m.GetVerdict())) })
}

// essence returns a text that is equal for callers with the same access.
func essence(a *adminv1.CallerAccess) string {
	text := fmt.Sprint(a.GetNames())
	for _, m := range a.GetMethods() {
		text += fmt.Sprint(m.GetMethods(), m.GetVerdict())
	}
	return text
}

func (s *survey) describeAccess(one *stage, result *clientResult) *adminv1.CallerAccess {
	access := &adminv1.CallerAccess{}
	for _, request := range one.requests {
		summary := result.tallies[request.key()].summary()
		m := &adminv1.MethodAccess{Verdict: string(summary.verdict), Detail: summary.hint}
		switch a := summary.example; {
		case summary.verdict == Allowed || summary.verdict == BackendUnchecked:
			m.Verdict = string(Allowed)
			m.Detail = ""
		case a != nil && summary.verdict != Unknown:
			m.Hop = a.stoppedAt()
			m.Detail = a.reason()
		}
		i := slices.IndexFunc(access.Methods, func(other *adminv1.MethodAccess) bool {
			return other.GetVerdict() == m.GetVerdict() && other.GetHop() == m.GetHop()
		})
		if i >= 0 {
			m = access.Methods[i]
		} else {
			m.Command = s.command(summary.example)
			access.Methods = append(access.Methods, m)
		}
		m.Methods = append(m.Methods, request.key())
	}
	for _, a := range result.byName {
		isWorseThanBest := a.Verdict == Partial && result.byName[0].Verdict != Partial
		switch {
		case a.name.failsOver && (a.nameWorks || a.reachesOtherAPI()):
			// The health checks change by themselves, so their current result must not decide the list.
			access.Names = appendDistinct(access.Names, a.name.description+" (failover)")
		case a.nameWorks && !isWorseThanBest:
			access.Names = appendDistinct(access.Names, a.name.description)
		}
	}
	slices.Sort(access.Names)
	return access
}

// reason describes the hop that explains an attempt's verdict.
func (a *attempt) reason() string {
	h := a.Path.Reason
	if h == nil {
		return a.Path.Problem
	}
	hop := h.GetKind()
	if h.GetSubject() != "" {
		hop += " (" + h.GetSubject() + ")"
	}
	return hop + ": " + h.GetDetail() + nearMisses(a.Path.GetRefusal())
}

// maxNearMisses limits the changes that one reason suggests.
const maxNearMisses = 2

// nearMisses returns a sentence about the changes with which the refusing policy would allow a request, or "".
func nearMisses(refusal *edgev1.Decision) string {
	var changes []string
	for _, evidence := range refusal.GetPolicies() {
		var explanation struct {
			NearMisses []policy.NearMiss `json:"near_misses"`
		}
		// A missing policy has no explanation.
		if !evidence.GetDecided() || json.Unmarshal(evidence.GetExplanation(), &explanation) != nil {
			continue
		}
		for _, miss := range explanation.NearMisses {
			changes = append(changes, miss.Text)
		}
	}
	if len(changes) == 0 {
		return ""
	}
	return " It would allow the request " + strings.Join(changes[:min(len(changes), maxNearMisses)], ", or ") + "."
}

// command returns the command that shows an attempt, which may be nil.
func (s *survey) command(a *attempt) string {
	if a == nil {
		return ""
	}
	request := a.client.request(a.Request.GetTarget())
	request.Headers = a.Request.GetHeaders()
	request.Admitted = a.Request.GetAdmitted()
	request.Survey = a.Request.GetSurvey()
	// Without a method, the command takes a URL without a stage for an incomplete one.
	if a.request.verb != "GET" || a.request.path == "/" {
		request.Method = a.request.verb
	}
	if s.isUnambiguous(a.client.caller) {
		request.Client = cmp.Or(s.labels.inCommands[request.Client], request.Client)
	}
	request.Subnet = cmp.Or(s.labels.inCommands[request.Subnet], request.Subnet)
	return Command(request)
}

// isUnambiguous reports whether no caller of another kind has a caller's label, because commands accept any kind.
func (s *survey) isUnambiguous(c *caller) bool {
	return !slices.ContainsFunc(s.callers, func(other *caller) bool { return other != c && other.label == c.label })
}

// describeLinkedCallers lists the stages of other APIs whose integrations call a stage.
func describeLinkedCallers(one *stage, calls []linkedCall) (callers []*adminv1.CallerAccess) {
	for _, call := range calls {
		if call.api != one.api.id || call.stage != one.name {
			continue
		}
		name := "api " + call.from.String()
		i := slices.IndexFunc(callers, func(c *adminv1.CallerAccess) bool { return c.GetCaller() == name })
		if i < 0 {
			i = len(callers)
			callers = append(callers, &adminv1.CallerAccess{Caller: name})
		}
		verdict := string(Allowed)
		if call.needsCredentials {
			verdict = string(NeedsCredentials)
		}
		c := callers[i]
		n := slices.IndexFunc(c.Methods, func(m *adminv1.MethodAccess) bool { return m.GetVerdict() == verdict })
		if n < 0 {
			n = len(c.Methods)
			c.Methods = append(c.Methods, &adminv1.MethodAccess{Verdict: verdict})
		}
		c.Methods[n].Methods = appendDistinct(c.Methods[n].Methods, call.method)
	}
	return callers
}
