package experiment

import (
	"errors"
	"slices"
	"strings"
)

// FigureSyntax describes the names that ParseFigure accepts.
const FigureSyntax = "the requests (such as own, edges, writes or dns), a statistic and optionally a period, " +
	"such as 'own p95 during', 'edge1 errors', 'reads recovery after' or 'dns staleness p99 during'"

// ParseFigure returns the probe that the name of a figure stands for. For example, "own p95 during" stands for
// {latency: own p95, period: during}. The name of a step can follow the period.
func ParseFigure(name string) (probe *Postern, ok bool) {
	probe = &Postern{IsFigure: true}
	requests, rest := cutWord(name)
	statistic, rest := cutWord(rest)
	switch fraction, isPercentile := parsePercentile(statistic); {
	case requests == Revoked && (statistic == "access" || statistic == "staleness"):
		probe.Staleness = &Staleness{Of: Revoked, Quantile: 1}
	case statistic == "staleness" && isStalenessTarget(requests):
		probe.Staleness = &Staleness{Of: requests, Quantile: 1}
		percentile, afterPercentile := cutWord(rest)
		if fraction, isPercentile := parsePercentile(percentile); isPercentile {
			probe.Staleness.Quantile = fraction
			rest = afterPercentile
		}
	case !isRequestGroup(requests):
		return nil, false
	case isPercentile:
		probe.Calls = requests
		probe.Quantile = fraction
	case statistic == "errors", statistic == "recovery":
		probe.Calls = requests
		probe.CallRecovery = statistic == "recovery"
	default:
		return nil, false
	}
	period, step := cutWord(rest)
	probe.Period = Period(strings.ToLower(period))
	probe.Step = step
	return probe, period == "" || slices.Contains(Periods, probe.Period)
}

func cutWord(text string) (word, rest string) {
	word, rest, _ = strings.Cut(strings.TrimSpace(text), " ")
	return word, strings.TrimSpace(rest)
}

// AddFigure adds a probe from ParseFigure to the experiment. Each run measures that probe when it ends.
func (e *Experiment) AddFigure(name string, probe *Postern) error {
	if problem := probe.periodProblem(slices.Concat(e.Method, e.Rollbacks)); problem != "" {
		return errors.New(problem)
	}
	e.Figures = append(e.Figures, &Activity{Name: name, Provider: Provider{Postern: probe}})
	return nil
}
