package verdict

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/test/optional"
)

// The evidence claims only what the checks saw, and names every probe that missed a fault or judged nothing.
func TestCoverage(t *testing.T) {
	optional.Tool(t, "sh")
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	const (
		program  = "extensions: [{name: postern, programs: [{name: shop, path: sleep, arguments: [60]}]}]\n"
		front    = "{type: probe, name: front, tolerance: 0, provider: {type: process, path: 'true'}}"
		dry      = "{type: probe, name: front, dry: true, tolerance: 0, provider: {type: process, path: 'true'}}"
		smoke    = "{type: probe, name: smoke, provider: {type: process, path: sh, arguments: [-c, exit 22]}}"
		expected = "{type: probe, name: smoke, tolerance: 22, provider: {type: process, path: sh, arguments: [-c, exit 22]}}"
		value    = "{type: probe, name: fetch, setting: id, provider: {type: process, path: echo, arguments: [a]}}"
		prints   = "{type: probe, name: token, provider: {type: process, path: echo, arguments: [secret]}}"
		rate     = "{type: probe, name: rate, provider: {type: postern, errors: nodes}}"
		limit    = "{type: probe, name: rate, tolerance: [0, 50], provider: {type: postern, errors: nodes}}"
		refuse   = "pauses: {after: 1.1}, provider: {type: postern, fault: 'backend 127.0.0.1:9 refuse'"
		lasting  = "{type: action, name: lasting, " + refuse + "}}"
		ended    = "{type: action, name: ended, " + refuse + ", for: 1.1s}}"

		under    = "The method's faults take effect, and a check holds under them"
		some     = "The method's faults take effect, and a check holds under some of them"
		later    = "The method's faults take effect, and a later check holds"
		survives = "The method's faults take effect, and none of your programs exits with an error"
		missed   = `The probe "front" did not run while the step "ended" was in effect.`
		advised  = missed + " To check during a fault, use the strategy continuously."
		onlyExit = `Only the exit status of the program "shop" was checked. Failed requests that it ignores go unnoticed.`
		exit22   = `The probe "smoke" has no tolerance, so nothing judged its result: exit code 22.`
	)
	page := fmt.Sprintf("{type: probe, name: page, provider: {type: http, url: '%s'}}", server.URL)
	method := func(steps ...string) string { return "method: [" + strings.Join(steps, ", ") + "]\n" }
	hypothesis := func(probe string) string { return "steady-state-hypothesis: {title: h, probes: [" + probe + "]}\n" }
	tests := []struct {
		name string
		text string
		code int
		// claim is the last requirement of a run that passes.
		claim      string
		notCovered []string
	}{
		{"a check under the fault", hypothesis(front) + method(lasting), 0, under, nil},
		{"a check after the fault", hypothesis(front) + method(ended), 0, later, []string{advised}},
		{"a check after the fault, with a program", program + hypothesis(front) + method(ended), 0, later, []string{advised}},
		{"a check under one of two faults", hypothesis(front) + method(ended, lasting), 0, some, []string{advised}},
		{"a step after the fault", method(ended, front), 0, later, []string{missed}},
		{"a measurement after the fault", method(ended, limit), 0, under, nil},
		{"only a program", program + method(lasting), 0, survives, []string{onlyExit}},
		{"a program and a value", program + method(value, lasting), 0, survives, []string{
			`The probe "fetch" has no tolerance, so nothing judged the value that it passed on.`, onlyExit,
		}},
		{"a program and an early probe", program + method(front, lasting), 2, "", []string{
			`The probe "front" ran before the step "lasting", so it says nothing about the faults.`,
		}},
		{"a program and an unjudged rate", program + method(lasting, rate), 2, "", []string{
			`The probe "rate" has no tolerance, so nothing judged its result: 50 % of the requests to nodes failed.`,
		}},
		{"a program and an unjudged failure", program + method(lasting, smoke), 2, "", []string{exit22}},
		{"a hypothesis and an unjudged failure", hypothesis(front) + method(lasting, smoke), 2, "", []string{exit22}},
		{"a hypothesis and an unjudged status", hypothesis(front) + method(lasting, page), 2, "", []string{
			`The probe "page" has no tolerance, so nothing judged its result: status 404.`,
		}},
		{"a hypothesis and an unjudged success", hypothesis(front) + method(lasting, prints), 0, under, []string{
			`The probe "token" has no tolerance, so nothing judged its result: exit code 0.`,
		}},
		{"an expected failure", method(lasting, expected), 0, under, nil},
		{"a dry hypothesis", program + hypothesis(dry) + method(lasting), 2, "", []string{`The probe "front" is dry, so it checked nothing.`}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			e, problems := experiment.Parse([]byte("title: t\n" + tt.text))
			if len(problems) > 0 {
				t.Fatalf("parsing found %v, want no error", problems)
			}
			j, err := runner.Execute(t.Context(), runner.Config{Experiment: e, Cluster: hitting{hits: 1}, Observer: quiet{}})
			if err != nil {
				t.Fatal(err)
			}
			got := ComputeOutcome(e, j, nil, Config{})
			if got.ExitCode != tt.code {
				t.Errorf("exit code: got %d (%s), want %d", got.ExitCode, got.Sentence, tt.code)
			}
			requirements := got.Evidence.Requirements
			if claim := requirements[len(requirements)-1].Text; tt.code == 0 && claim != tt.claim {
				t.Errorf("claim: got %q, want %q", claim, tt.claim)
			}
			want := append(slices.Clone(tt.notCovered), "Your own clients and APIs are not part of this run.")
			if !slices.Equal(got.Evidence.NotCovered, want) {
				t.Errorf("not covered: got %q, want %q", got.Evidence.NotCovered, want)
			}
		})
	}
}
