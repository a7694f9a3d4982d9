package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/open-policy-agent/opa/v1/ast"
	"github.com/open-policy-agent/opa/v1/rego"
	"github.com/open-policy-agent/opa/v1/storage/inmem"
	"github.com/open-policy-agent/opa/v1/topdown"
)

// newOPA uses OPA as its documentation recommends for speed: a prepared query,
// parsed inputs, and one read transaction for all. The policy has one rule for each
// statement and resource, and the compiler indexes rules by the values in their
// equalities. Partial evaluation gains nothing, because there is no data to
// evaluate it with.
func newOPA(f *field) (*contender, error) {
	ctx, module := context.Background(), f.rego()
	store := inmem.New()
	txn, err := store.NewTransaction(ctx)
	if err != nil {
		return nil, fmt.Errorf("opa: %w", err)
	}
	query, err := rego.New(rego.Query("data.bench.allow"), rego.Module("bench.rego", module), rego.Store(store), rego.Transaction(txn),
		rego.GenerateJSON(asIs)).PrepareForEval(ctx)
	if err != nil {
		return nil, fmt.Errorf("opa: %w", err)
	}
	inputs, err := f.opaInputs()
	if err != nil {
		return nil, err
	}
	return &contender{name: "opa", peer: true, decide: inTurn(inputs, len(f.workload.Queries), func(in *ast.Term) bool {
		results, err := query.Eval(ctx, rego.EvalParsedInput(in.Value), rego.EvalTransaction(txn))
		if err != nil {
			panic(err)
		}
		return len(results) > 0
	})}, nil
}

// asIs skips the conversion of the result, because only its presence matters.
func asIs(*ast.Term, *rego.EvalContext) (any, error) { return true, nil }

// newOPATopdown uses OPA's internal evaluator directly, bypassing the documented interface that wraps it.
// It does not count as a competitor. It shows how much of OPA's time is spent on the evaluation itself.
func newOPATopdown(f *field) (*contender, error) {
	module, err := ast.ParseModule("bench.rego", f.rego())
	if err != nil {
		return nil, fmt.Errorf("opa: %w", err)
	}
	compiler := ast.NewCompiler()
	if compiler.Compile(map[string]*ast.Module{"bench.rego": module}); compiler.Failed() {
		return nil, fmt.Errorf("opa: %w", compiler.Errors)
	}
	query, err := compiler.QueryCompiler().Compile(ast.MustParseBody("data.bench.allow"))
	if err != nil {
		return nil, fmt.Errorf("opa: %w", err)
	}
	ctx, store := context.Background(), inmem.New()
	txn, err := store.NewTransaction(ctx)
	if err != nil {
		return nil, fmt.Errorf("opa: %w", err)
	}
	inputs, err := f.opaInputs()
	if err != nil {
		return nil, err
	}
	return &contender{name: "opa, evaluator alone", decide: inTurn(inputs, len(f.workload.Queries), func(in *ast.Term) (allowed bool) {
		q := topdown.NewQuery(query).WithCompiler(compiler).WithStore(store).WithTransaction(txn).WithInput(in)
		err := q.Iter(ctx, func(topdown.QueryResult) error {
			allowed = true
			return nil
		})
		if err != nil {
			panic(err)
		}
		return allowed
	})}, nil
}

// opaInputs returns the parsed inputs. An absent value is the empty string, so that
// every field is defined.
func (f *field) opaInputs() ([]*ast.Term, error) {
	all, err := f.facts()
	if err != nil {
		return nil, err
	}
	inputs := make([]*ast.Term, len(all))
	for i, q := range all {
		object := ast.NewObject()
		for _, kv := range [...][2]string{{"action", q.Action}, {"arn", q.Resource}, {"vpce", q.SourceVpce},
			{"vpc", q.SourceVpc}, {"transport", q.SecureTransport},
			{"principal", q.Principal}, {"account", q.PrincipalAccount}, {"addr", q.addr().String()},
			{"agent", q.UserAgent}, {"team", q.lowerTeam()}, {"tenant", q.Tags["tenant"]}} {
			object.Insert(ast.StringTerm(kv[0]), ast.StringTerm(kv[1]))
		}
		object.Insert(ast.StringTerm("now"), ast.IntNumberTerm(int(q.Time.Unix())))
		inputs[i] = ast.NewTerm(object)
	}
	return inputs, nil
}

// rego returns the policy as a module.
func (f *field) rego() string {
	var text strings.Builder
	text.WriteString("package bench\n\nallow if {\n")
	if f.denies() {
		text.WriteString("\tnot deny\n")
	}
	text.WriteString("\tpermit\n}\n\n")
	for i := range f.statements {
		f.statements[i].rego(&text)
	}
	return text.String()
}

// rego writes the statement, with cheap and selective conditions first.
func (s *statement) rego(text *strings.Builder) {
	name := "permit"
	if s.deny {
		name = "deny"
	}
	lines := []string{"input.action == " + strconv.Quote(onlyAction)}
	var last []string
	if len(s.principals) == 1 && isAccount(s.principals[0]) {
		lines = append(lines, "input.account == "+strconv.Quote(s.principals[0]))
	} else if len(s.principals) > 0 {
		lines = append(lines, regoIn("input.principal", s.principals))
	}
	for _, c := range s.conditions {
		switch c.operator {
		case "StringLike", "ArnLike":
			lines = append(lines, regoLike("input."+celVariable[c.key], c.values[0])...)
		case "DateGreaterThan", "DateLessThan":
			lines = append(lines, c.compareTime("input.now"))
		case "StringEquals", "StringEqualsIgnoreCase", "Bool":
			lines = append(lines, regoIn("input."+celVariable[c.key], c.values))
		case "StringNotEquals":
			lines = append(lines, "not "+regoIn("input."+celVariable[c.key], c.values))
		case "IpAddress":
			last = append(last, "some network in "+regoList(c.values, "[", "]"), "net.cidr_contains(network, input.addr)")
		case "NotIpAddress":
			name := "networks" + strconv.Itoa(text.Len())
			fmt.Fprintf(text, "%s if {\n\tsome network in %s\n\tnet.cidr_contains(network, input.addr)\n}\n\n", name, regoList(c.values, "[", "]"))
			last = append(last, "not "+name)
		}
	}
	// Write one Rego rule for each resource, because Rego combines rules with OR.
	for _, r := range s.resources {
		body := slices.Concat(lines, regoLike("input.arn", r), last)
		fmt.Fprintf(text, "%s if {\n\t%s\n}\n\n", name, strings.Join(body, "\n\t"))
	}
}

func regoIn(subject string, values []string) string {
	if len(values) == 1 {
		return subject + " == " + strconv.Quote(values[0])
	}
	return subject + " in " + regoList(values, "{", "}")
}

func regoList(values []string, open, end string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = strconv.Quote(v)
	}
	return open + strings.Join(quoted, ", ") + end
}

// regoLike is the counterpart of celLike.
func regoLike(subject, pattern string) []string {
	call := func(function, argument string) string {
		return fmt.Sprintf("%s(%s, %q)", strings.ToLower(function), subject, argument)
	}
	if route, ok := cutTenantRoute(pattern); ok {
		return []string{
			call("contains", route), call("startsWith", apiARN), `input.tenant != ""`,
			fmt.Sprintf(`contains(trim_prefix(input.arn, %q), concat("", [%q, input.tenant, "/"]))`, apiARN, route),
		}
	}
	pieces := strings.Split(pattern, "*")
	if len(pieces) == 1 {
		return []string{subject + " == " + strconv.Quote(pattern)}
	}
	tests := pieceTests(pieces, call)
	if len(tests) > 1 {
		tests = append(tests, fmt.Sprintf("regex.match(%q, %s)", regexpOf(pattern), subject))
	}
	return tests
}
