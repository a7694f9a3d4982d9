package policyedge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/chaos/policybench"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/pattern"
)

// apiInJSON matches a resource ARN. Its groups are the region, the account and the API's ID, if they have no wildcard.
var apiInJSON = pattern.Lazy(`:execute-api:(?:([\w-]+)|[^:"]*):(?:(\d{12})|[^:"]*):(?:(\w{10})[/*])?`)

// newBenchmark prepares a benchmark of the engine alone.
func (s *subject) newBenchmark(ctx context.Context, config policybench.Config) (*policybench.Benchmark, error) {
	p, err := policybench.NewPolicy(s.name, s.program.Document(), policy.ResourcePolicy)
	if err != nil {
		return nil, err
	}
	config.Policies = []*policybench.Policy{p}
	config.Processors = []int{1}
	config.Runs = estimate.MinRuns
	config.Logf = func(string, ...any) {}
	return policybench.New(ctx, config)
}

// generateRequests returns requests that reach the statements of each subject. They go to a single API if possible.
func generateRequests(ctx context.Context, subjects []*subject) (all []*policy.Query, err error) {
	for _, s := range subjects {
		binding, err := policybench.ParseBinding([]string{"resource=" + apiOf(slices.Concat([]*subject{s}, subjects))})
		if err != nil {
			return nil, err
		}
		benchmark, err := s.newBenchmark(ctx, policybench.Config{Binding: binding})
		if err != nil {
			benchmark, err = s.newBenchmark(ctx, policybench.Config{})
		}
		if err != nil {
			return nil, err
		}
		all = append(all, benchmark.Requests()...)
	}
	return all, nil
}

// apiOf returns the beginning of an API's ARNs, from the first region, account and ID that the subjects name.
func apiOf(subjects []*subject) string {
	var region, account, id string
	for _, s := range subjects {
		for _, parts := range apiInJSON().FindAllStringSubmatch(string(s.program.Document().Text()), -1) {
			region = cmp.Or(region, parts[1])
			account = cmp.Or(account, parts[2])
			id = cmp.Or(id, parts[3])
		}
	}
	region = cmp.Or(region, "us-west-2")
	account = cmp.Or(account, "123456789012")
	id = cmp.Or(id, digitsFor(region + account)[:10])
	return fmt.Sprintf("arn:%s:execute-api:%s:%s:%s/", policy.PartitionOf(region), region, account, id)
}

// timeDecision returns the mean CPU time in nanoseconds that the engine takes to decide one of the calls.
func (s *subject) timeDecision(ctx context.Context, sample []*call, duration time.Duration) (float64, error) {
	config := policybench.Config{Duration: duration}
	for _, c := range sample {
		config.Requests = append(config.Requests, c.seen)
	}
	benchmark, err := s.newBenchmark(ctx, config)
	if err != nil {
		return 0, err
	}
	if err := benchmark.Measure(ctx); err != nil {
		return 0, err
	}
	return benchmark.Summaries()[0].Runs[0].CPU, nil
}
