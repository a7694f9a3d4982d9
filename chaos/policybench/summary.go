package policybench

import (
	"strconv"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/internal/evidence"
)

// Summary is the result for one policy or built-in workload.
type Summary struct {
	// Workload names a built-in workload.
	Workload string `json:"workload,omitempty"`
	// Description says what the policy of a built-in workload contains.
	Description string `json:"description,omitempty"`
	// Policy is the name of the policy's file, if two policies are compared.
	Policy     string         `json:"policy,omitempty"`
	Statements int            `json:"statements"`
	Size       int            `json:"size"`
	Requests   int            `json:"requests"`
	Decisions  map[string]int `json:"decisions"`
	// Evaluated counts the requests for which each kind of policy is evaluated, if policies are combined.
	Evaluated *Evaluated `json:"evaluated,omitempty"`
	Bound     bool       `json:"bound"`
	// Constant is true if the values given with --bind determine the decision, whatever the request.
	Constant bool    `json:"constant"`
	ClockNS  float64 `json:"clock_ns"`
	// Runs describes all requests together. It has one element for each number of CPU cores.
	Runs []Run `json:"runs"`
	// Method names the way in which the times were measured.
	Method string `json:"method"`
	// Classes describes the allowed and the denied requests apart. It omits a class without requests.
	Classes []ClassSummary `json:"classes"`
	// Specialized counts the anonymous requests, for which the policies are specialized as at an edge.
	Specialized int `json:"specialized,omitempty"`
	// Costs lists the costliest statements for each class, if Config.Costs is set.
	Costs []Cost `json:"costs,omitempty"`
	// Evidence is the result of the whole command. It is nil if a last line with comparisons contains the result.
	Evidence *evidence.Result `json:"evidence,omitempty"`
}

// ClassSummary is the result for one class of requests.
type ClassSummary struct {
	Class    Class `json:"class"`
	Requests int   `json:"requests"`
	Runs     []Run `json:"runs"`
}

// label names the policy or the workload. It is empty for a single policy.
func (a *Summary) label() string {
	if a.Workload == "" {
		return a.Policy
	}
	return a.Workload + " (" + a.Description + ")"
}

// Speedup returns the throughput of a run as a multiple of the throughput with the first number of cores.
func (a *Summary) Speedup(r Run) float64 { return r.PerSecond / a.Runs[0].PerSecond }

// Evaluated counts the requests for which each kind of policy is evaluated.
type Evaluated struct {
	Resource int `json:"resource"`
	Endpoint int `json:"endpoint"`
	Identity int `json:"identity"`
}

// summary returns the subject's result, with a summary of its runs.
func (s *subject) summary() *Summary {
	a := s.facts
	a.Method = currentMethod
	a.ClockNS = float64(s.clock.Nanoseconds())
	a.Runs = s.summarize("")
	for _, class := range s.classes() {
		a.Classes = append(a.Classes, ClassSummary{Class: class, Requests: len(s.members(class)), Runs: s.summarize(class)})
	}
	return &a
}

// summarize returns the result of a class for each number of CPU cores.
func (s *subject) summarize(class Class) (runs []Run) {
	for _, processors := range s.processors() {
		run := s.seriesOf(class, processors).summary()
		run.Compile = median(s.compileNS)
		runs = append(runs, run)
	}
	return runs
}

// CPUOf returns the formatted CPU time of a class in the run at a position, or "-" if the class has no requests.
func (a *Summary) CPUOf(class Class, run int) string {
	for _, c := range a.Classes {
		if c.Class == class {
			return FormatNumber(c.Runs[run].CPU)
		}
	}
	return "-"
}

// summary combines the runs into one. Percentiles cover the batches of all runs. The other figures are medians, as
// in a comparison. The fastest runs of two classes could come from moments at which the machine had different speeds.
func (s *series) summary() Run {
	middle := func(figure func(Run) float64) float64 { return median(s.each(figure)) }
	sum := Run{
		Processors:  s.processors,
		PerSecond:   middle(func(r Run) float64 { return r.PerSecond }),
		NS:          middle(func(r Run) float64 { return r.NS }),
		CPU:         middle(cpuOf),
		Elsewhere:   middle(elsewhereOf),
		P50:         s.latencies.percentile(50),
		P90:         s.latencies.percentile(90),
		P99:         s.latencies.percentile(99),
		P999:        s.latencies.percentile(99.9),
		Bytes:       middle(func(r Run) float64 { return r.Bytes }),
		Allocations: middle(func(r Run) float64 { return r.Allocations }),
		Batch:       s.runs[0].Batch,
	}
	if len(s.runs) > 1 {
		sum.CPURuns = s.each(cpuOf)
		sum.Spread = new(estimate.Median(sum.CPURuns).Spread())
	}
	return sum
}

// FormatNumber formats a number with two decimals below 10, one decimal below 100, and none otherwise.
func FormatNumber(v float64) string {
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

func median(values []float64) float64 { return estimate.Median(values).Center }
