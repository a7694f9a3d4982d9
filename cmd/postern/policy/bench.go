package policy

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
)

type benchCmd struct {
	policyFlag
	Requests   string        `aliases:"request" help:"File with requests, one JSON object per line, as for policy eval; - is standard input. By default, the command makes requests that reach each statement." placeholder:"FILE"`
	Bind       []string      `sep:"none" help:"Specialize the policy for a value that all requests share: action, resource (the beginning of the ARN) or a condition key. A condition key without a value means that it is absent, and anonymous means anonymous callers. Repeatable." placeholder:"KEY[=VALUE]"`
	Duration   time.Duration `default:"2s" help:"Duration of the measurement for each number of CPU cores."`
	Processors []int         `help:"Numbers of CPU cores to measure with. By default every number from 1 to all cores is measured." placeholder:"N"`
	SVG        string        `name:"svg" help:"Also write a chart to this file." placeholder:"FILE"`
	kindFlag
}

// Help is shown by `postern policy bench --help`.
func (benchCmd) Help() string {
	return `Without a policy, the command measures built-in workloads: policies of 2 to 10,000 statements, with 10,000 requests
each. With a policy, it generates requests for each statement, or reads them from --requests.

The command evaluates the requests repeatedly, in random order, and prints one line for each number of CPU cores. One
evaluation takes less time than reading the clock, so the command times batches. Percentiles are computed over the
batches' means, and are accurate to 2%. ns is the wall time of a decision on one core, and CPU ns is the CPU time that
this command spent on the decision. A warning appears if other processes use more than 5% of the CPU. The times
exclude reading files, compiling the policy and building requests. Bytes and allocations are those of the whole
process during the measurement, divided by the number of evaluations.

Examples:
  postern policy bench
  postern policy bench policy.json
  postern policy bench policy.json --requests requests.jsonl
  postern policy bench policy.json --requests requests.jsonl --bind resource=arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/ --bind anonymous --svg bench.svg`
}

type benchJSON struct {
	// Workload names a built-in workload.
	Workload   string         `json:"workload,omitempty"`
	Statements int            `json:"statements"`
	Size       int            `json:"size"`
	Requests   int            `json:"requests"`
	Decisions  map[string]int `json:"decisions"`
	Bound      bool           `json:"bound"`
	// Constant is true if the values given with --bind determine the decision, whatever the request.
	Constant bool       `json:"constant"`
	ClockNS  float64    `json:"clock_ns"`
	Runs     []benchRun `json:"runs"`
}

func (c *benchCmd) Run(ctx context.Context, g *cli.Globals) error {
	if c.Duration <= 0 {
		return cli.Usagef("--duration %v: must be more than 0", c.Duration)
	}
	if err := c.take(); err != nil {
		return err
	}
	if err := once(c.Policy, c.Requests); err != nil {
		return err
	}
	processors, err := c.processors()
	if err != nil {
		return err
	}
	known, err := parseBind(c.Bind)
	if err != nil {
		return err
	}
	if c.Policy == "" {
		if c.Requests != "" || known != nil || len(c.Processors) > 0 || c.SVG != "" {
			return cli.Usagef("policy bench: a policy must be given with --requests, --bind, --processors and --svg")
		}
		return c.builtIn(ctx, g)
	}
	program, err := c.load(g, c.Policy)
	if err != nil {
		return err
	}
	queries, err := c.queries(g, program.Document())
	if err != nil {
		return err
	}
	b := bench{program: program, queries: queries, clock: clockCost()}
	if known != nil {
		b.program = program.Bind(known)
	}
	answer := benchJSON{
		Statements: program.Document().Statements(), Size: program.Document().Size(), Requests: len(queries),
		Bound: known != nil, ClockNS: float64(b.clock.Nanoseconds()),
	}
	_, answer.Constant = b.program.Constant()
	if answer.Decisions, err = c.decisions(program, b.program, queries); err != nil {
		return err
	}
	var first histogram
	for i, p := range processors {
		progress := benchProgress(g, c.Duration, i, len(processors))
		run, h, err := b.run(ctx, p, c.Duration, progress)
		if err != nil {
			return err
		}
		if i == 0 {
			first = h
		}
		answer.Runs = append(answer.Runs, run)
	}
	if c.SVG != "" {
		if err := os.WriteFile(c.SVG, []byte(benchChart(&answer, &first)), 0o644); err != nil {
			return err
		}
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, answer)
	} else {
		answer.print(g)
	}
	return nil
}

// queries returns the requests to measure with.
func (c *benchCmd) queries(g *cli.Globals, doc *policy.Document) ([]*policy.Query, error) {
	if c.Requests != "" {
		return loadQueries(g, c.Requests)
	}
	queries, missed, err := reach(doc)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: make requests: %w", c.Policy, err)
	case len(queries) == 0:
		return nil, fmt.Errorf("%s: no request to an API reaches any statement; name requests with --requests", c.Policy)
	case missed > 0:
		cli.Fprintf(g.Stderr, "%s: no request was found that reaches %s\n", c.Policy, cli.Counted(missed, "statement"))
	}
	return queries, nil
}

func (c *benchCmd) processors() ([]int, error) {
	all := runtime.GOMAXPROCS(0)
	if len(c.Processors) == 0 {
		out := make([]int, all)
		for i := range out {
			out[i] = i + 1
		}
		return out, nil
	}
	for _, p := range c.Processors {
		if p < 1 || p > all {
			return nil, cli.Usagef("--processors %d: must be 1 to %d", p, all)
		}
	}
	return c.Processors, nil
}

// decisions counts how many requests are allowed, explicitly denied and implicitly denied. bound is the
// same policy, compiled with the fixed request values from --bind. If bound decides a request differently,
// the request contradicts those values, and decisions returns an error.
func (c *benchCmd) decisions(program, bound *policy.Program, queries []*policy.Query) (map[string]int, error) {
	count := map[string]int{}
	for i, q := range queries {
		r, err := q.Request()
		if err != nil {
			return nil, inFile(c.Requests, i, err)
		}
		d := program.Eval(r)
		if b := bound.Eval(r); b != d {
			return nil, fmt.Errorf("%s: request %d contradicts --bind: %s becomes %s",
				c.Requests, i, jsonlines.Word(d.Effect), jsonlines.Word(b.Effect))
		}
		count[jsonlines.Word(d.Effect)]++
	}
	return count, nil
}

// parseBind parses the values of --bind, which fix parts of the request in advance. It returns nil if there
// are none.
func parseBind(list []string) (*policy.Known, error) {
	if len(list) == 0 {
		return nil, nil
	}
	known := &policy.Known{}
	for _, kv := range list {
		name, value, given := strings.Cut(kv, "=")
		fields := map[string]*string{"action": &known.Action, "resource": &known.Resource}
		field, isField := fields[name]
		key, isKey := policy.LookupKey(name)
		switch {
		case isField && given && value != "":
			*field = value
		case isField:
			return nil, cli.Usagef("--bind %s: a value must be given", kv)
		case name == "anonymous" && !given:
			known.Anonymous = true
		case isKey && given:
			known.Set(key, value)
		case isKey:
			known.SetAbsent(key)
		default:
			return nil, cli.Usagef("--bind %s: must be action, resource, anonymous or a condition key of the data plane", kv)
		}
	}
	return known, nil
}

// benchProgress returns a function that draws a progress bar on a terminal, or
// nil if there is none.
func benchProgress(g *cli.Globals, duration time.Duration, run, runs int) func(elapsed time.Duration) {
	if !cli.IsTerminal(g.Stderr) || g.Output != "text" {
		return nil
	}
	return func(elapsed time.Duration) {
		done := time.Duration(run)*duration + min(elapsed, duration)
		cli.Fprintf(g.Stderr, "\r\033[K%s %d of %d", cli.Bar(int(done), int(duration)*runs, 30), run+1, runs)
		if elapsed >= duration && run == runs-1 {
			cli.Raw(g.Stderr, "\r\033[K")
		}
	}
}

func (a *benchJSON) print(g *cli.Globals) {
	var decided []string
	for _, d := range []string{"allow", "explicit-deny", "implicit-deny"} {
		if n := a.Decisions[d]; n > 0 {
			decided = append(decided, fmt.Sprintf("%d %s", n, d))
		}
	}
	cli.Fprintf(g.Stdout, "%s, %d characters; %s: %s\n",
		cli.Counted(a.Statements, "statement"), a.Size, cli.Counted(a.Requests, "request"),
		strings.Join(decided, ", "))
	switch {
	case a.Constant:
		cli.Fprintln(g.Stdout, "bound: the decision is the same for all requests")
	case a.Bound:
		cli.Fprintln(g.Stdout, "bound")
	}
	rows := [][]string{{"processors", "decisions/s", "ns", "CPU ns", "p50", "p90", "p99", "p99.9", "bytes", "allocations"}}
	for _, r := range a.Runs {
		rows = append(rows, []string{
			strconv.Itoa(r.Processors),
			cli.Thousands(r.PerSecond),
			short(r.NS),
			short(r.CPU),
			short(r.P50),
			short(r.P90),
			short(r.P99),
			short(r.P999),
			short(r.Bytes),
			short(r.Allocations),
		})
	}
	cli.Table(g.Stdout, rows)
	cli.Fprintf(g.Stdout, "ns (wall time), CPU ns, bytes and allocations are per decision; percentiles are of the means of batches of %d\n", a.Runs[0].Batch)
	warnBusy(g, a.Runs)
}

// muchElsewhere is the CPU percentage used by other processes above which the machine counts as busy.
const muchElsewhere = 5

// warnBusy warns if other processes used much of the CPU.
func warnBusy(g *cli.Globals, runs []benchRun) {
	most := slices.MaxFunc(runs, func(a, b benchRun) int { return cmp.Compare(a.Elsewhere, b.Elsewhere) })
	if most.Elsewhere > muchElsewhere {
		cli.Fprintf(g.Stderr, "warning: this machine is busy: other processes took up to %g %% of the processors meanwhile. Expect faster results on an idle machine; CPU ns is the least affected column.\n", most.Elsewhere)
	}
}

// short formats a number with two decimals below 10, one decimal below 100, and none otherwise.
func short(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 10:
		return strconv.FormatFloat(v, 'f', 2, 64)
	case v < 100:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 0, 64)
}
