package main

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/cedar-policy/cedar-go"
	"github.com/cedar-policy/cedar-go/types"
)

// newCedar creates one Cedar policy for each statement. Callers are entities,
// and accounts are their parents. Everything that follows from a request's
// origin is in the context.
func newCedar(f *field) (*contender, error) {
	if f.name == "W10" {
		return &contender{name: "cedar-go", peer: true, absent: "Cedar has no variables in patterns, and cannot join strings"}, nil
	}
	var text strings.Builder
	for i := range f.statements {
		f.statements[i].cedar(&text)
	}
	set, err := cedar.NewPolicySetFromBytes("policy.cedar", []byte(text.String()))
	if err != nil {
		return nil, fmt.Errorf("cedar: %w", err)
	}
	all, err := f.facts()
	if err != nil {
		return nil, err
	}
	// Lookups are faster in a small record, so the context holds only the values that the policy uses.
	used := make(map[types.String]bool)
	for _, match := range regexp.MustCompile(`context\.(\w+)`).FindAllStringSubmatch(text.String(), -1) {
		used[types.String(match[1])] = true
	}
	entities := make(types.EntityMap)
	requests := make([]*cedar.Request, len(all))
	for i, q := range all {
		who := types.NewEntityUID("Caller", types.String(q.Principal))
		entity := types.Entity{UID: who}
		if q.PrincipalAccount != "" {
			entity.Parents = types.NewEntityUIDSet(types.NewEntityUID("Account", types.String(q.PrincipalAccount)))
		}
		entities[who] = entity
		addr := q.addr()
		context := types.RecordMap{
			"arn": types.String(q.Resource), "vpce": types.String(q.SourceVpce), "vpc": types.String(q.SourceVpc),
			"transport": types.String(q.SecureTransport), "addr": types.IPAddr(netip.PrefixFrom(addr, addr.BitLen())),
			"agent": types.String(q.UserAgent), "principal": types.String(q.Principal),
			"team": types.String(q.lowerTeam()), "now": types.Long(q.Time.Unix()),
		}
		maps.DeleteFunc(context, func(name types.String, _ types.Value) bool { return !used[name] })
		requests[i] = &cedar.Request{
			Principal: who, Action: types.NewEntityUID("Action", types.String(q.Action)),
			Resource: types.NewEntityUID("Resource", types.String(q.Resource)),
			Context:  types.NewRecord(context),
		}
	}
	return &contender{name: "cedar-go", peer: true, decide: inTurn(requests, len(f.workload.Queries), func(r *cedar.Request) bool {
		decision, diagnostic := cedar.Authorize(set, entities, *r)
		if len(diagnostic.Errors) > 0 {
			panic(diagnostic.Errors[0])
		}
		return bool(decision)
	})}, nil
}

// cedar writes the statement, with cheap and selective conditions first.
func (s *statement) cedar(text *strings.Builder) {
	effect := "permit"
	if s.deny {
		effect = "forbid"
	}
	var all, last []string
	if len(s.principals) > 0 {
		var persons, either []string
		for _, p := range s.principals {
			if isAccount(p) {
				either = append(either, "principal in Account::"+strconv.Quote(p))
			} else {
				persons = append(persons, "Caller::"+strconv.Quote(p))
			}
		}
		if len(persons) > 0 {
			either = append(either, "["+strings.Join(persons, ", ")+"].contains(principal)")
		}
		all = append(all, celAny(either))
	}
	for _, c := range s.conditions {
		switch c.operator {
		case "StringLike", "ArnLike":
			all = append(all, "context."+celVariable[c.key]+" like "+strconv.Quote(c.values[0]))
		case "DateGreaterThan", "DateLessThan":
			all = append(all, c.compareTime("context.now"))
		case "StringEquals", "StringEqualsIgnoreCase", "Bool":
			all = append(all, cedarIn(c))
		case "StringNotEquals":
			all = append(all, "!("+cedarIn(c)+")")
		case "IpAddress", "NotIpAddress":
			either := make([]string, len(c.values))
			for i, v := range c.values {
				either[i] = "context.addr.isInRange(ip(" + strconv.Quote(v) + "))"
			}
			t := balanced(either)
			if c.operator == "NotIpAddress" {
				t = "!" + t
			}
			last = append(last, t)
		}
	}
	either := make([]string, len(s.resources))
	for i, r := range s.resources {
		either[i] = "context.arn like " + strconv.Quote(r)
		if !strings.Contains(r, "*") {
			either[i] = "context.arn == " + strconv.Quote(r)
		}
	}
	all = append(append(all, celAny(either)), last...)
	fmt.Fprintf(text, "%s (principal, action == Action::%q, resource) when { %s };\n", effect, onlyAction, strings.Join(all, " && "))
}

func cedarIn(c condition) string {
	subject := map[string]string{
		"aws:SourceVpce":        "context.vpce",
		"aws:SourceVpc":         "context.vpc",
		"aws:SecureTransport":   "context.transport",
		"aws:PrincipalArn":      "principal",
		"aws:PrincipalTag/team": "context.team",
	}[c.key]
	quoted := make([]string, len(c.values))
	for i, v := range c.values {
		quoted[i] = strconv.Quote(v)
		if subject == "principal" {
			quoted[i] = "Caller::" + quoted[i]
		}
	}
	if len(quoted) == 1 {
		return subject + " == " + quoted[0]
	}
	return "[" + strings.Join(quoted, ", ") + "].contains(" + subject + ")"
}

// balanced returns a || b || …, with as little nesting as possible.
func balanced(list []string) string {
	if len(list) == 1 {
		return list[0]
	}
	return "(" + balanced(list[:len(list)/2]) + " || " + balanced(list[len(list)/2:]) + ")"
}
