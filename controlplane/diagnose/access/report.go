package access

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/dataplane/policy"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Examine tries the requests of all callers at an API. It returns the verdicts, and the evidence for each of their stages.
func (s *Survey) Examine(a *API) (*adminv1.CheckedApi, []*StageResult, error) {
	results, err := a.examine()
	if err != nil {
		return nil, nil, err
	}
	var calls []LinkedCall
	if a.IsPrivate {
		if calls, err = s.linkedCalls(); err != nil {
			return nil, nil, err
		}
	}
	k := a.Record.GetKey()
	checked := &adminv1.CheckedApi{Id: a.ID, Label: a.Label, Account: k.GetAccount(), Region: k.GetRegion(), Private: a.IsPrivate}
	checked.Networks = s.summarizeNetworks(results)
	for _, result := range results {
		stage := &adminv1.CheckedStage{Name: result.Name}
		for _, request := range result.Requests {
			stage.Methods = append(stage.Methods, request.Key())
		}
		stage.Callers = append(s.describeCallers(result), describeLinkedCallers(result.Stage, calls)...)
		stage.Statements = s.decidingRules(result, stage)
		checked.Stages = append(checked.Stages, stage)
	}
	return checked, results, nil
}

// summarizeNetworks merges the results of all callers in each network.
func (s *Survey) summarizeNetworks(results []*StageResult) (networks []*adminv1.NetworkAccess) {
	tallies := map[string]*tally{}
	for _, c := range s.callers {
		tallies[c.NetworkID()] = &tally{unasked: s.SilentEdges, undeployed: len(results) == 0}
	}
	for _, result := range results {
		for _, c := range result.Clients {
			for _, request := range result.Requests {
				// A function on the internet has a role, which the internet as a whole lacks.
				if c.Caller.VPC != nil || c.Caller.Kind == KindInternet {
					tallies[c.Caller.NetworkID()].merge(c.tallies[request.Key()])
				}
			}
		}
	}
	for _, c := range s.callers {
		if c.Kind != KindVPC && c.Kind != KindInternet {
			continue
		}
		summary := tallies[c.NetworkID()].summary()
		n := &adminv1.NetworkAccess{Network: c.NetworkID(), Verdict: string(summary.verdict), Hint: summary.hint}
		if a := summary.example; a != nil {
			n.Stage = a.Stage.Name
			n.Host = a.Name.Host
			n.Client = a.Client.Name
			n.Subnet = a.Client.Subnet
			n.SecurityGroups = a.Client.Groups
			n.NewSecurityGroup = a.Client.HasNewGroup
			if a.Request.Method != (Method{}) {
				n.Method = a.Request.Method.String()
			}
		}
		networks = append(networks, n)
	}
	return networks
}

// describeCallers lists the access of each caller. The subnets of a VPC appear one by one only if their access differs.
func (s *Survey) describeCallers(result *StageResult) (callers []*adminv1.CallerAccess) {
	type variant struct {
		caller *Caller
		groups string
	}
	var order []variant
	members := map[variant][]ClientAtStage{}
	usual := map[string]string{}
	for _, c := range result.Clients {
		// A security group is worth listing only where it changes the access. Clients without groups come first.
		access := essence(s.describeAccess(result.Stage, c.ClientResult))
		if !c.HasOtherGroups() {
			usual[c.Subnet] = access
		} else if access == usual[c.Subnet] {
			continue
		}
		var groups []string
		for _, id := range c.Groups {
			groups = append(groups, s.labels.of(id))
		}
		if c.HasNewGroup {
			groups = []string{"of its own"}
		}
		v := variant{c.Caller, strings.Join(groups, " and ")}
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
			access := s.describeAccess(result.Stage, c.ClientResult)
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
		if v.groups != "" || v.caller.VPC == nil && result.API.IsPrivate {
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

func (s *Survey) describeAccess(one *Stage, result *ClientResult) *adminv1.CallerAccess {
	access := &adminv1.CallerAccess{}
	for _, request := range one.Requests {
		summary := result.tallies[request.Key()].summary()
		m := &adminv1.MethodAccess{Verdict: string(summary.verdict), Detail: summary.hint}
		switch a := summary.example; {
		case summary.verdict == Allowed || summary.verdict == BackendUnchecked:
			m.Verdict = string(Allowed)
			m.Detail = ""
		case a != nil && summary.verdict != Unknown:
			m.Hop = a.StoppedAt()
			m.Detail = a.DescribeStop()
		}
		i := slices.IndexFunc(access.Methods, func(other *adminv1.MethodAccess) bool {
			return other.GetVerdict() == m.GetVerdict() && other.GetHop() == m.GetHop()
		})
		if i >= 0 {
			m = access.Methods[i]
		} else {
			m.Command = s.CommandOf(summary.example)
			access.Methods = append(access.Methods, m)
		}
		m.Methods = append(m.Methods, request.Key())
	}
	for _, a := range result.ByName {
		isWorseThanBest := a.Verdict == Partial && result.ByName[0].Verdict != Partial
		switch {
		case a.Name.failsOver && (a.NameWorks || a.ReachesOtherAPI()):
			// The health checks change by themselves, so their current result must not decide the list.
			access.Names = distinct.Append(access.Names, a.Name.Description+" (failover)")
		case a.NameWorks && !isWorseThanBest:
			access.Names = distinct.Append(access.Names, a.Name.Description)
		}
	}
	slices.Sort(access.Names)
	return access
}

// DescribeStop describes the hop that explains an attempt's verdict.
func (a *Attempt) DescribeStop() string {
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

// CommandOf returns the command that shows an attempt, which may be nil.
func (s *Survey) CommandOf(a *Attempt) string {
	if a == nil {
		return ""
	}
	request := a.Client.request(a.Question.GetTarget())
	request.Headers = a.Question.GetHeaders()
	request.Admitted = a.Question.GetAdmitted()
	request.Survey = a.Question.GetSurvey()
	request.Insecure = a.Question.GetInsecure()
	// Without a method, the command takes a URL without a stage for an incomplete one.
	if a.Request.Verb != "GET" || a.Request.path == "/" {
		request.Method = a.Request.Verb
	}
	if s.isUnambiguous(a.Client.Caller) {
		request.Client = cmp.Or(s.labels.inCommands[request.Client], request.Client)
	}
	request.Subnet = cmp.Or(s.labels.inCommands[request.Subnet], request.Subnet)
	return Command(request)
}

// isUnambiguous reports whether no caller of another kind has a caller's label, because commands accept any kind.
func (s *Survey) isUnambiguous(c *Caller) bool {
	return !slices.ContainsFunc(s.callers, func(other *Caller) bool { return other != c && other.label == c.label })
}

// describeLinkedCallers lists the stages of other APIs whose integrations call a stage.
func describeLinkedCallers(one *Stage, calls []LinkedCall) (callers []*adminv1.CallerAccess) {
	for _, call := range calls {
		if call.API != one.API.ID || call.Stage != one.Name {
			continue
		}
		name := "api " + call.from.String()
		i := slices.IndexFunc(callers, func(c *adminv1.CallerAccess) bool { return c.GetCaller() == name })
		if i < 0 {
			i = len(callers)
			callers = append(callers, &adminv1.CallerAccess{Caller: name})
		}
		verdict := string(Allowed)
		if call.NeedsCredentials {
			verdict = string(NeedsCredentials)
		}
		c := callers[i]
		n := slices.IndexFunc(c.Methods, func(m *adminv1.MethodAccess) bool { return m.GetVerdict() == verdict })
		if n < 0 {
			n = len(c.Methods)
			c.Methods = append(c.Methods, &adminv1.MethodAccess{Verdict: verdict})
		}
		c.Methods[n].Methods = distinct.Append(c.Methods[n].Methods, call.Method)
	}
	return callers
}
