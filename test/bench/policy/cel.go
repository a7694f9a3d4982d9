package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/ext"
	"cel.dev/cel-go/interpreter"
)

// celInput is a request in the form that cel-go resolves fastest: a struct of
// converted values, without a map.
type celInput struct {
	action, arn, vpce, vpc, transport, principal, account, addr ref.Val
	agent, team, tenant, now                                    ref.Val
}

func (in *celInput) ResolveName(name string) (any, bool) {
	switch name {
	case "arn":
		return in.arn, true
	case "vpce":
		return in.vpce, true
	case "vpc":
		return in.vpc, true
	case "addr":
		return in.addr, true
	case "action":
		return in.action, true
	case "principal":
		return in.principal, true
	case "account":
		return in.account, true
	case "transport":
		return in.transport, true
	case "agent":
		return in.agent, true
	case "team":
		return in.team, true
	case "tenant":
		return in.tenant, true
	case "now":
		return in.now, true
	}
	return nil, false
}

func (in *celInput) Parent() interpreter.Activation { return nil }

func celEnv(options ...cel.EnvOption) (*cel.Env, error) {
	return cel.NewEnv(append(options, ext.Network(), ext.Strings(), cel.ParserExpressionSizeLimit(64<<20),
		cel.Variable("action", cel.StringType), cel.Variable("arn", cel.StringType), cel.Variable("vpce", cel.StringType),
		cel.Variable("vpc", cel.StringType), cel.Variable("transport", cel.StringType), cel.Variable("principal", cel.StringType),
		cel.Variable("agent", cel.StringType), cel.Variable("team", cel.StringType),
		cel.Variable("tenant", cel.StringType), cel.Variable("now", cel.IntType),
		cel.Variable("account", cel.StringType), cel.Variable("addr", ext.IPType))...)
}

func celProgram(env *cel.Env, expression string) (cel.Program, error) {
	ast, issues := env.Compile(expression)
	if err := issues.Err(); err != nil {
		return nil, fmt.Errorf("cel: %w", err)
	}
	// OptOptimize folds constants, compiles regular expressions, and turns constant
	// lists behind "in" into sets.
	return env.Program(ast, cel.EvalOptions(cel.OptOptimize))
}

func (f *field) celInputs(env *cel.Env) ([]*celInput, error) {
	all, err := f.facts()
	if err != nil {
		return nil, err
	}
	adapt := env.CELTypeAdapter().NativeToValue
	out := make([]*celInput, len(all))
	for i, q := range all {
		addr := q.addr()
		out[i] = &celInput{action: adapt(q.Action), arn: adapt(q.Resource), vpce: adapt(q.SourceVpce),
			vpc: adapt(q.SourceVpc), transport: adapt(q.SecureTransport),
			principal: adapt(q.Principal), account: adapt(q.PrincipalAccount), addr: adapt(addr),
			agent: adapt(q.UserAgent), team: adapt(q.lowerTeam()), tenant: adapt(q.Tags["tenant"]), now: adapt(q.Time.Unix())}
	}
	return out, nil
}

// celChunk is how many statements form one expression. cel-go balances long chains
// of || and &&, but the time for checking them grows faster than their length.
const celChunk = 500

// newCEL compiles the policy to one expression, statement by statement. If there
// are very many statements, it uses several expressions, which are tried in turn.
// An absent value is the empty string.
func newCEL(f *field) (*contender, error) {
	env, err := celEnv()
	if err != nil {
		return nil, err
	}
	var denies, allows []string
	for _, s := range f.statements {
		if s.deny {
			denies = append(denies, s.cel())
		} else {
			allows = append(allows, s.cel())
		}
	}
	if len(denies) > celChunk {
		return nil, fmt.Errorf("cel: %d denies", len(denies))
	}
	var programs []cel.Program
	for len(allows) > 0 {
		n := min(len(allows), celChunk)
		expression := "action == " + strconv.Quote(onlyAction) + " && (" + strings.Join(allows[:n], " || ") + ")"
		if len(denies) > 0 {
			expression += " && !(" + strings.Join(denies, " || ") + ")"
		}
		p, err := celProgram(env, expression)
		if err != nil {
			return nil, err
		}
		programs, allows = append(programs, p), allows[n:]
	}
	inputs, err := f.celInputs(env)
	if err != nil {
		return nil, err
	}
	return &contender{name: "cel-go", peer: true, decide: inTurn(inputs, len(f.workload.Queries), func(in *celInput) bool {
		for _, p := range programs {
			out, _, err := p.Eval(in)
			if err != nil {
				panic(err)
			}
			if out.Value().(bool) {
				return true
			}
		}
		return false
	})}, nil
}

// cel returns the statement as an expression, with cheap and selective conditions
// first.
func (s *statement) cel() string {
	var all []string
	if len(s.principals) > 0 {
		var persons, accounts []string
		for _, p := range s.principals {
			if isAccount(p) {
				accounts = append(accounts, p)
			} else {
				persons = append(persons, p)
			}
		}
		var either []string
		if len(persons) > 0 {
			either = append(either, celIn("principal", persons))
		}
		if len(accounts) > 0 {
			either = append(either, celIn("account", accounts))
		}
		all = append(all, celAny(either))
	}
	var last []string
	for _, c := range s.conditions {
		switch c.operator {
		case "StringLike", "ArnLike":
			all = append(all, celLike(celVariable[c.key], c.values[0]))
		case "DateGreaterThan", "DateLessThan":
			all = append(all, c.compareTime("now"))
		case "StringEquals", "StringEqualsIgnoreCase":
			all = append(all, celIn(celVariable[c.key], c.values))
		case "StringNotEquals":
			all = append(all, "!("+celIn(celVariable[c.key], c.values)+")")
		case "Bool":
			all = append(all, celIn(celVariable[c.key], c.values))
		case "IpAddress", "NotIpAddress":
			var either []string
			for _, v := range c.values {
				either = append(either, "cidr("+strconv.Quote(v)+").containsIP(addr)")
			}
			text := celAny(either)
			if c.operator == "NotIpAddress" {
				text = "!" + text
			}
			last = append(last, text)
		}
	}
	var either []string
	for _, r := range s.resources {
		either = append(either, celLike("arn", r))
	}
	return "(" + strings.Join(append(append(all, celAny(either)), last...), " && ") + ")"
}

var celVariable = map[string]string{
	"aws:SourceVpce":        "vpce",
	"aws:SourceVpc":         "vpc",
	"aws:PrincipalArn":      "principal",
	"aws:SecureTransport":   "transport",
	"aws:UserAgent":         "agent",
	"aws:PrincipalTag/team": "team",
}

func celIn(variable string, values []string) string {
	if len(values) == 1 {
		return variable + " == " + strconv.Quote(values[0])
	}
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = strconv.Quote(v)
	}
	return variable + " in [" + strings.Join(quoted, ", ") + "]"
}

func celAny(list []string) string { return "(" + strings.Join(list, " || ") + ")" }

// celLike matches a pattern with the fastest suitable functions. If a regular expression is needed, it runs only
// after the pattern's literal pieces were found.
func celLike(subject, pattern string) string {
	call := func(function, argument string) string { return fmt.Sprintf("%s.%s(%q)", subject, function, argument) }
	if route, ok := cutTenantRoute(pattern); ok {
		return fmt.Sprintf(`(%s && %s && tenant != "" && arn.indexOf(%q + tenant + "/", %d) >= 0)`,
			call("contains", route), call("startsWith", apiARN), route, len(apiARN))
	}
	pieces := strings.Split(pattern, "*")
	if len(pieces) == 1 {
		return subject + " == " + strconv.Quote(pattern)
	}
	tests := pieceTests(pieces, call)
	switch {
	case len(tests) == 1:
	case len(pieces) == 3 && pieces[2] == "":
		tests = append(tests, fmt.Sprintf("%s.indexOf(%q, %d) >= 0", subject, pieces[1], len(pieces[0])))
	default:
		tests = append(tests, call("matches", regexpOf(pattern)))
	}
	return "(" + strings.Join(tests, " && ") + ")"
}

// pieceTests returns a call of startsWith, contains or endsWith for each literal piece of a pattern with stars. The
// last piece comes first, because patterns tend to share their beginnings. A single test is exact, but several tests
// ignore the order of the pieces.
func pieceTests(pieces []string, call func(function, argument string) string) (tests []string) {
	for i, piece := range slices.Backward(pieces) {
		switch {
		case piece == "":
		case i == 0:
			tests = append(tests, call("startsWith", piece))
		case i == len(pieces)-1:
			tests = append(tests, call("endsWith", piece))
		default:
			tests = append(tests, call("contains", piece))
		}
	}
	return tests
}

func regexpOf(pattern string) string {
	pieces := strings.Split(pattern, "*")
	for i, p := range pieces {
		pieces[i] = regexp.QuoteMeta(p)
	}
	return "^" + strings.Join(pieces, ".*") + "$"
}

// newCELTable implements workload W3 for cel-go as an engineer would by hand, as a lookup table that
// exploits the statements' common shape. It does not count as a competitor, because no real policy arrives
// in this form. It shows what another engine could reach if it analyzed policies as Postern does.
func newCELTable(f *field) (*contender, error) {
	if !strings.HasPrefix(f.name, "W3-") {
		return nil, nil
	}
	table := make(map[string]string)
	for _, s := range f.statements {
		table[s.conditions[0].values[0]] = strings.TrimSuffix(s.resources[0], "*")
	}
	env, err := celEnv(cel.Variable("table", cel.MapType(cel.StringType, cel.StringType)))
	if err != nil {
		return nil, err
	}
	ast, issues := env.Compile("action == " + strconv.Quote(onlyAction) + " && vpce in table && arn.startsWith(table[vpce])")
	if err := issues.Err(); err != nil {
		return nil, err
	}
	p, err := env.Program(ast, cel.EvalOptions(cel.OptOptimize), cel.Globals(map[string]any{"table": table}))
	if err != nil {
		return nil, err
	}
	inputs, err := f.celInputs(env)
	if err != nil {
		return nil, err
	}
	return &contender{name: "cel-go, table by hand", decide: inTurn(inputs, len(f.workload.Queries), func(in *celInput) bool {
		out, _, err := p.Eval(in)
		if err != nil {
			panic(err)
		}
		return out.Value().(bool)
	})}, nil
}
