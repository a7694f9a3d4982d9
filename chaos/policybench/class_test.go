package policybench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/evidence"
)

const allowAll = `"Effect":"Allow","Resource":"execute-api:/*"`

func denyLike(key, pattern string) string {
	return fmt.Sprintf(`"Effect":"Deny","Resource":"execute-api:/*","Condition":{"StringLike":{%q:%q}}`, key, pattern)
}

// policyOf returns a resource policy whose first statement is on line 2. It adds Principal and Action to each statement.
func policyOf(t *testing.T, statements ...string) *Policy {
	t.Helper()
	const start = "\n" + `{"Principal":"*","Action":"execute-api:Invoke",`
	doc, err := policy.Parse([]byte(`{"Version":"2012-10-17","Statement":[` + start + strings.Join(statements, "},"+start) + "}]}"))
	if err != nil {
		t.Fatal(err)
	}
	f, err := NewPolicy("policy.json", doc, policy.ResourcePolicy)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func benchmarkOf(t *testing.T, c Config) *Benchmark {
	t.Helper()
	c.Processors = []int{1}
	c.Runs = 1
	c.Duration = time.Millisecond
	c.Logf = t.Logf
	b, err := New(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func requestsWith(key string, values ...string) (queries []*policy.Query) {
	for _, value := range values {
		queries = append(queries, &policy.Query{Resource: boundAPI + "prod/GET/pets", Context: map[string]policy.Values{key: {value}}})
	}
	return queries
}

// pretend replaces a measurement. times contains the time of each request for each subject.
func pretend(b *Benchmark, times ...[]float64) Report {
	for _, s := range b.subjects {
		b.config.pairs(s, b.subjects[0], b.baseline)
	}
	for i, s := range b.subjects {
		for _, series := range s.series {
			mean := 0.0
			for _, at := range series.members {
				mean += times[i][at] / float64(len(series.members))
			}
			series.runs = slices.Repeat([]Run{{CPU: mean}}, DefaultRuns)
		}
	}
	return b.Judge(evidence.Result{})
}

func exceeded(r Report) (classes []Class) {
	for _, c := range r.Comparisons {
		if c.Verdict == verdicts[evidence.Failed] {
			classes = append(classes, c.Class)
		}
	}
	return classes
}

func TestClassesAreJudgedApart(t *testing.T) {
	config := Config{
		Policies:    []*Policy{policyOf(t, allowAll, denyLike("aws:UserAgent", "*a*")), policyOf(t, allowAll, denyLike("aws:UserAgent", "*b*"))},
		Requests:    requestsWith("aws:UserAgent", "x", "ab", "a", "b"),
		MaxSlowdown: new(70.0),
	}
	old := []float64{100, 20, 20, 100}
	for i, class := range []Class{Allowed, Denied, NewlyAllowed, NewlyDenied} {
		now := []float64{100, 20, 100, 20}
		now[i] = 175
		if got := exceeded(pretend(benchmarkOf(t, config), old, now)); !slices.Equal(got, []Class{class}) {
			t.Errorf("got the exceeded classes %q, want only %q", got, class)
		}
	}
}

func TestBaselineByClass(t *testing.T) {
	config := Config{
		Policies:    []*Policy{policyOf(t, allowAll, denyLike("aws:UserAgent", "*a*"))},
		Requests:    requestsWith("aws:UserAgent", "x", "a"),
		MaxSlowdown: new(70.0),
	}
	for _, c := range []struct {
		method    string
		generated bool
		allowedNS float64
		want      evidence.Status
	}{
		{currentMethod, false, 100, evidence.Observed},
		{currentMethod, false, 200, evidence.Failed},
		{currentMethod, true, 200, evidence.Failed},
		{"another", false, 100, evidence.Missing},
	} {
		config := config
		if c.generated {
			config.Requests = nil
		}
		old := benchmarkOf(t, config)
		pretend(old, []float64{100, 100})
		b := benchmarkOf(t, config)
		if err := b.SetBaseline("old.txt", strings.ReplaceAll(old.FormatRuns(), currentMethod, c.method)); err != nil {
			t.Fatal(err)
		}
		if got := pretend(b, []float64{c.allowedNS, 100}).Evidence; got.Status() != c.want {
			t.Errorf("%+v: got %s", c, got.Summary())
		}
	}
}

func TestPoliciesArePreparedAsAtAnEdge(t *testing.T) {
	queries := requestsWith("aws:SourceVpce", "vpce-1", "vpce-2", "vpce-2", "vpce-2")
	queries[2].Resource = strings.Replace(queries[2].Resource, "abcde", "other", 1)
	queries[3].Principal = "arn:aws:iam::123456789012:user/ada"
	f := policyOf(t, allowAll, denyLike("aws:SourceVpce", "vpce-1"))
	s := benchmarkOf(t, Config{Policies: []*Policy{f}, Requests: queries}).subjects[0]
	all, err := s.compileVariants()
	if err != nil {
		t.Fatal(err)
	}
	for i, q := range s.queries {
		program := all[s.variantOf[i]].main
		want := strings.TrimSuffix(q.Resource, "prod/GET/pets") + "*"
		if got := program.Document().View(0).Resource.Values[0]; got != want {
			t.Errorf("request %d: got the resource %s, want %s", i, got, want)
		}
		if _, constant := program.Constant(); constant != (q.Principal == "") {
			t.Errorf("request %d: constant is %v, want true only for anonymous requests", i, constant)
		}
		r, _ := q.Request()
		if got := classOf(program.Eval(r).Effect); got != s.decided[i] {
			t.Errorf("request %d is %s, want %s", i, got, s.decided[i])
		}
	}
}

func TestGeneratedValuesAreRealistic(t *testing.T) {
	f := policyOf(t, allowAll, denyLike("aws:UserAgent", "*bot*"), denyLike("aws:UserAgent", "Mozilla*"),
		denyLike("aws:Referer", "https://*.test/"), denyLike("aws:PrincipalTag/team", "ex-*"),
		denyLike("aws:PrincipalArn", "arn:aws:iam::*:role/guest-*"),
		`"Effect":"Deny","Resource":"execute-api:/*/PUT/${aws:PrincipalTag/team}/*/locked"`)
	program, err := f.compile()
	if err != nil {
		t.Fatal(err)
	}
	for i, q := range benchmarkOf(t, Config{Policies: []*Policy{f}}).subjects[0].queries {
		_, _, path, _ := splitResource(q.Resource)
		tag := strings.Join(q.Context[spelling(q, "aws:PrincipalTag/team")], "")
		if len(contextValue(q, policy.KeyUserAgent)) < 100 || len(contextValue(q, policy.KeyReferer)) < 60 ||
			len(path) < 40 || len(q.Principal) < 70 || len(tag) < 15 {
			t.Errorf("request %d has a short value: %+v", i, q)
		}
		r, _ := q.Request()
		if got := program.Eval(r).Statement; got != i {
			t.Errorf("request %d is decided by statement %d: %+v", i, got, q)
		}
	}
}

func TestAllowedRequestAvoidsLateDeny(t *testing.T) {
	statements := slices.Repeat([]string{denyLike("aws:UserAgent", "bot")}, maxDenies)
	statements = append(statements, allowAll, `"Effect":"Deny","NotResource":"execute-api:/*/PUT/*"`)
	s := benchmarkOf(t, Config{Policies: []*Policy{policyOf(t, statements...)}}).subjects[0]
	if len(s.members(Allowed)) != 1 {
		t.Errorf("got the decisions %v, want one allowed request", s.facts.Decisions)
	}
}

func TestDenialIsGeneratedWithoutDenyStatement(t *testing.T) {
	for _, statement := range []string{
		`"Effect":"Allow","Resource":"execute-api:/*/GET/orders/*"`,
		allowAll + `,"Condition":{"StringEquals":{"aws:PrincipalTag/team":"a"}}`,
	} {
		s := benchmarkOf(t, Config{Policies: []*Policy{policyOf(t, statement)}}).subjects[0]
		if !slices.Equal(s.decided, []Class{Allowed, Denied}) {
			t.Errorf("%s: got %q, want an allowed and a denied request", statement, s.decided)
		}
	}
}

// TestCostliestStatement plants a statement that any engine needs long for, because it must search a text full of near misses.
func TestCostliestStatement(t *testing.T) {
	f := policyOf(t, allowAll, denyLike("aws:UserAgent", "a"), `"Sid":"Slow",`+denyLike("aws:Referer", "*aba?a?b*"),
		denyLike("aws:UserAgent", "b"))
	b := benchmarkOf(t, Config{Policies: []*Policy{f}, Requests: requestsWith("aws:Referer", strings.Repeat("ab", 128))})
	s := b.subjects[0]
	if err := b.runOnce(t.Context(), s, &Progress{Length: time.Millisecond}); err != nil {
		t.Fatal(err)
	}
	if err := s.measureCosts(t.Context(), Allowed, time.Hour); err != nil {
		t.Fatal(err)
	}
	if got := s.facts.Costs[0]; got.Sid != "Slow" || got.Line != 4 || got.Noise {
		t.Errorf("got the costs %+v, want Slow on line 4 first", s.facts.Costs)
	}
}

// TestPolicyDecidedInAdvanceIsNoSlowdown uses a limit that the noise of a few nanoseconds would always exceed.
func TestPolicyDecidedInAdvanceIsNoSlowdown(t *testing.T) {
	policies := []*Policy{policyOf(t, allowAll), policyOf(t, allowAll, denyLike("aws:SourceVpce", "vpce-1*"))}
	b := benchmarkOf(t, Config{Policies: policies, MaxSlowdown: new(0.0)})
	b.config.Runs = 2
	if err := b.Measure(t.Context()); err != nil {
		t.Fatal(err)
	}
	if report := b.Judge(evidence.Result{}); report.Verdict != "within" {
		t.Errorf("got the verdict %s: %s", report.Verdict, report.Evidence.Summary())
	}
}

func TestLongListIsReached(t *testing.T) {
	var accounts []string
	for i := range 100 {
		accounts = append(accounts, fmt.Sprintf(`"%012d"`, int64(i)*9876543211))
	}
	allow := allowAll + `,"Condition":{"StringEquals":{"aws:PrincipalAccount":[` + strings.Join(accounts, ",") + `]}}`
	s := benchmarkOf(t, Config{Policies: []*Policy{policyOf(t, allow, denyLike("aws:UserAgent", "bot"))}}).subjects[0]
	if len(s.members(Allowed)) != 1 {
		t.Errorf("got the decisions %v, want one allowed request", s.facts.Decisions)
	}
}

func TestPrivateAPIHasNoSourceIP(t *testing.T) {
	const office = `"Resource":"execute-api:/*","Condition":{"IpAddress":{"aws:SourceIp":"203.0.113.0/24"}}`
	f := policyOf(t, `"Effect":"Allow",`+office, allowAll)
	f.kind = policy.PrivateResourcePolicy
	for _, q := range benchmarkOf(t, Config{Policies: []*Policy{f}}).subjects[0].queries {
		if address := contextValue(q, policy.KeySourceIP); address != "" {
			t.Errorf("a request has the address %s", address)
		}
	}
	if !slices.Equal(f.unreached, []int{0}) {
		t.Errorf("got the unreached statements %v, want the first", f.unreached)
	}
}

func TestPreparationEndsWhenInterrupted(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	prepared := 0
	_, err := New(ctx, Config{Processors: []int{1}, Preparing: func(int, int) {
		prepared++
		interrupt()
	}})
	if !errors.Is(err, context.Canceled) || prepared != 1 {
		t.Errorf("got %v after %d workloads, want an interruption after the first", err, prepared)
	}
}
