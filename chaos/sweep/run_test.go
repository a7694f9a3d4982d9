package sweep

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/applicationtest"
)

type cluster = applicationtest.Cluster

// sweepOf sweeps a cluster's application, and checks that every row is reported and that no fault remains.
func sweepOf(ctx context.Context, t *testing.T, c *cluster, cfg Config) *Result {
	t.Helper()
	cfg.Application = c.Open(t)
	cfg.MaxRecovery = 4 * time.Minute
	cfg.Out = filepath.Join(t.TempDir(), "results")
	if cfg.Begin == nil {
		cfg.Begin = func(fault.Fault, int, int) {}
	}
	ended := 0
	cfg.End = func(Row) { ended++ }
	result, err := Run(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if ended != len(result.Rows) {
		t.Errorf("%d of %d rows were reported", ended, len(result.Rows))
	}
	left, err := c.Config.Admin.ListDnsFaults(t.Context(), &adminv1.ListDnsFaultsRequest{})
	if err != nil || len(left.GetFaults()) > 0 {
		t.Errorf("the sweep has left the faults %v (%v), want none", left.GetFaults(), err)
	}
	return result
}

// checkRows compares each row's name, verdict and cause with the beginning that the test wants.
func checkRows(t *testing.T, result *Result, exitCode int, want ...string) {
	t.Helper()
	var got []string
	for _, row := range result.Rows {
		got = append(got, fmt.Sprintf("%s %s: %s", row.Name, row.Verdict, row.Cause))
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("the rows are:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if result.Evidence.Status().ExitCode() != exitCode {
		t.Errorf("the result is %q, want exit code %d", result.Evidence.Summary(), exitCode)
	}
}

func TestSoundApplicationPasses(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		var last string
		begin := func(f fault.Fault, n, total int) { last = fmt.Sprintf("%d/%d %v", n, total, f) }
		checkRows(t, sweepOf(t.Context(), t, c, Config{Begin: begin}), 0,
			"zone:us-west-2a survived",
			"zone:us-west-2b survived",
			"zone:us-west-2c survived",
			"region:us-west-2 removes the caller",
			"endpoint:primary survived",
			"endpoint:standby survived")
		if want := "6/6 zone us-west-2a down"; last != want {
			t.Errorf("the last failure is %q, want the caller's zone, %q", last, want)
		}
	})
}

func TestWeaknessBehindTheBackendFails(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		c.DatabaseUse = applicationtest.Required
		c.Database.Sites[0].Zone = "us-west-2d"
		cfg := Config{Only: []fault.Kind{fault.Zone, fault.Function}, Accept: []string{"function:orders"}}
		checkRows(t, sweepOf(t.Context(), t, c, cfg), 1,
			"zone:us-west-2a survived",
			"zone:us-west-2b survived",
			"zone:us-west-2c survived",
			"zone:us-west-2d not survived: the function orders calls db.internal:5432, and the server db-1 runs only in us-west-2d",
			"function:orders accepted")
	})
}

func TestUntriedZoneOfTheCallerIsNoPass(t *testing.T) {
	for cause, plant := range map[string]func(*cluster){
		"the caller cannot leave its zone":                         func(c *cluster) { c.IsolatedZone = applicationtest.ZoneB },
		"the endpoint standby has an interface only in us-west-2a": func(c *cluster) { c.Zones = c.Zones[:1] },
	} {
		applicationtest.Run(t, func(t *testing.T, c *cluster) {
			c.API.Sites[1].Zone = applicationtest.ZoneA
			plant(c)
			checkRows(t, sweepOf(t.Context(), t, c, Config{Only: []fault.Kind{fault.Zone}}), 2,
				"zone:us-west-2a inconclusive: "+cause,
				"zone:us-west-2b survived")
		})
	}
}

func TestDoubtConcernsTheSweepAndNotItsRows(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		c.DNSProfile = "instant"
		result := sweepOf(t.Context(), t, c, Config{Only: []fault.Kind{fault.Endpoint}})
		checkRows(t, result, 2, "endpoint:primary survived", "endpoint:standby survived")
		if got := result.Evidence.OpenDoubts(); !slices.Equal(got, []string{"dns-profile"}) {
			t.Errorf("the doubts are %v, want dns-profile", got)
		}
	})
}

func TestInterruptedSweepIsInconclusive(t *testing.T) {
	for name, delay := range map[string]time.Duration{"before the fault": 50 * time.Millisecond, "under the fault": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			applicationtest.Run(t, func(t *testing.T, c *cluster) {
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				begin := func(fault.Fault, int, int) { time.AfterFunc(delay, interrupt) }
				checkRows(t, sweepOf(ctx, t, c, Config{Only: []fault.Kind{fault.Endpoint}, Begin: begin}), 2,
					"endpoint:primary inconclusive: the sweep was interrupted",
					"endpoint:standby inconclusive: the sweep stopped before this failure")
			})
		})
	}
}

func TestResultFiles(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		const cause = "every path leads through the endpoint primary"
		c.API.Sites = c.API.Sites[:1]
		c.Config.Client.URL += "?token=hunter2"
		result := sweepOf(t.Context(), t, c, Config{Only: []fault.Kind{fault.Endpoint}})
		read := func(name string) []byte {
			text, err := os.ReadFile(filepath.Join(filepath.Dir(result.Report), name))
			if err != nil {
				t.Fatal(err)
			}
			return text
		}
		for _, name := range []string{"sweep.json", "report.html", "01-endpoint-primary/report.html"} {
			if text := string(read(name)); !strings.Contains(text, cause) || strings.Contains(text, "hunter2") {
				t.Errorf("%s must contain the cause, and must not contain the URL's query", name)
			}
		}

		type row struct{ Fault, Result string }
		type summary struct {
			From, Request string
			Failures      []row
		}
		var got summary
		if err := json.Unmarshal(read("sweep.json"), &got); err != nil {
			t.Fatal(err)
		}
		want := summary{"shop", "GET " + applicationtest.URL, []row{{"endpoint vpce-1 down", "not survived"}}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("sweep.json differs (-want +got):\n%s", diff)
		}

		saved, problems := experiment.Parse(read("01-endpoint-primary/experiment.yaml"))
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		if f := saved.Method[0].Provider.Postern.Fault; f.String() != "endpoint primary down" || saved.Client.From != "shop" {
			t.Errorf("the saved experiment tries %q from %s, want names that work on any cluster", f, saved.Client.From)
		}
	})
}
