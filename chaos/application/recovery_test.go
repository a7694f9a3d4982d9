package application_test

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/applicationtest"
)

type cluster = applicationtest.Cluster

const (
	bound           = 4 * time.Minute
	primaryZoneDown = "zone us-west-2b down"
)

func parseFault(t *testing.T, text string) fault.Fault {
	t.Helper()
	f, err := fault.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// try measures the recovery from a fault, and then ends the fault. The recovery is nil if the measurement was invalid.
func try(t *testing.T, app *application.Application, text string) (*application.Recovery, error) {
	t.Helper()
	trial, err := app.BeginTrial(t.Context(), filepath.Join(t.TempDir(), "history"))
	if err != nil {
		t.Fatal(err)
	}
	defer trial.Close()
	if _, err := trial.InjectFault(t.Context(), parseFault(t, text), 0); err != nil {
		t.Fatal(err)
	}
	_, err = trial.MeasureRecovery(t.Context(), bound)
	if err := trial.EndAllFaults(t.Context()); err != nil {
		t.Fatal(err)
	}
	return trial.Recovery, err
}

// verdictCase plants something in the application, and describes the verdict on one fault.
type verdictCase struct {
	plant func(*cluster)
	// fault is primaryZoneDown by default.
	fault  string
	want   evidence.Status
	cause  string
	doubts []string
	idle   bool
}

func (v verdictCase) run(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		if v.plant != nil {
			v.plant(c)
		}
		app := c.Open(t)
		r, err := try(t, app, cmp.Or(v.fault, primaryZoneDown))
		if r == nil || r.Status != v.want || !strings.Contains(r.Cause, v.cause) || r.Idle != v.idle {
			t.Fatalf("got %+v (%v), want %v with the cause %q, and idle = %v", r, err, v.want, v.cause, v.idle)
		}
		if (err == nil) != (v.want == evidence.Observed) {
			t.Errorf("the probe's error is %v, although the status is %v", err, r.Status)
		}
		var result evidence.Result
		app.AddEvidence(&result, r)
		if !slices.Equal(result.OpenDoubts(), v.doubts) {
			t.Errorf("the doubts are %+v, want %v", result.Doubts, v.doubts)
		}
	})
}

func TestVerdictOnFailover(t *testing.T) {
	silentAlarm := func(c *cluster) {
		c.API.Detection = 0
		c.Doubts = []*adminv1.Doubt{{Name: "alarm-without-data", Text: "The alarm has no data."}}
	}
	for name, test := range map[string]verdictCase{
		"sound":               {want: evidence.Observed},
		"loss of the standby": {fault: "endpoint standby down", want: evidence.Observed, idle: true},
		"unrelated fault":     {fault: "zone us-west-2d down", want: evidence.Missing, cause: "hit nothing", idle: true},
		"one zone": {
			plant: func(c *cluster) { c.API.Sites = c.API.Sites[:1] },
			want:  evidence.Failed,
			cause: "the endpoint primary has an interface only in us-west-2b",
		},
		"no health check": {
			plant: func(c *cluster) { c.API.Detection = 0 },
			want:  evidence.Failed,
			cause: "the record primary stays healthy, because it has no health check",
		},
		"slow health check": {
			plant: func(c *cluster) { c.API.Detection = 2 * bound },
			fault: "endpoint primary down",
			want:  evidence.Failed,
			cause: "no health check has taken the broken path out of service in time",
		},
		"blocked standby": {
			plant:  func(c *cluster) { c.API.Sites[1].Blocked = true },
			want:   evidence.Failed,
			cause:  "the record standby leads to a standby that stops the request at security group sg-1",
			doubts: []string{"unhealthy-before"},
		},
		"long TTL": {
			plant: func(c *cluster) { c.API.TTL = time.Hour },
			want:  evidence.Failed,
			cause: "the resolver still gives the old address, which it caches for up to 1h0m0s",
		},
		"lucky timing": {
			plant: func(c *cluster) { c.API.TTL = bound - 10*time.Second },
			want:  evidence.Missing,
			cause: "with the worst timing of health checks and DNS",
		},
		"client caches forever": {
			plant: func(c *cluster) { c.Config.Client.Cache = "jvm-security-manager" },
			want:  evidence.Failed,
			cause: "the client does not resolve the name again",
		},
		"instant DNS": {
			plant:  func(c *cluster) { c.DNSProfile = "instant" },
			want:   evidence.Observed,
			doubts: []string{"dns-profile"},
		},
		"alarm without data": {
			plant:  silentAlarm,
			want:   evidence.Missing,
			cause:  "DNS kept the broken path, but may not on AWS",
			doubts: []string{"alarm-without-data"},
		},
		"accepted alarm without data": {
			plant: func(c *cluster) {
				silentAlarm(c)
				c.Config.Accept = []string{"alarm-without-data"}
			},
			want:  evidence.Failed,
			cause: "the record primary stays healthy",
		},
		"overloaded machine": {
			plant: func(c *cluster) {
				c.API.Detection = 2 * bound
				c.Config.RunnablePerCPU = func() (float64, bool) { return 500, true }
			},
			want:  evidence.Missing,
			cause: "this machine was overloaded (500 threads wanted each CPU)",
		},
	} {
		t.Run(name, test.run)
	}
}

func TestVerdictOnCallsOfTheBackend(t *testing.T) {
	const lostDatabase = "the function orders calls db.internal:5432, and the server db-1 runs only in us-west-2b"
	uses := func(use applicationtest.DatabaseUse) func(*cluster) {
		return func(c *cluster) { c.DatabaseUse = use }
	}
	replicated := func(ttl time.Duration) func(*cluster) {
		return func(c *cluster) {
			replica := applicationtest.Site{ID: "db-2", Zone: applicationtest.ZoneC, Address: "10.0.2.2"}
			c.DatabaseUse = applicationtest.Required
			c.Database.Sites = append(c.Database.Sites, replica)
			c.Database.Detection = time.Minute
			c.Database.TTL = ttl
		}
	}
	for name, test := range map[string]verdictCase{
		"required":   {plant: uses(applicationtest.Required), want: evidence.Failed, cause: lostDatabase},
		"optional":   {plant: uses(applicationtest.Optional), want: evidence.Observed},
		"cached":     {plant: uses(applicationtest.Cached), want: evidence.Missing, cause: "has not tried the broken path"},
		"replicated": {plant: replicated(time.Second), want: evidence.Observed},
		"replicated with a long TTL": {
			plant: replicated(time.Hour),
			want:  evidence.Failed,
			cause: "calls db.internal:5432, for which DNS now gives working addresses, but requests still fail",
		},
		"replicated, but the client caches": {
			plant: func(c *cluster) {
				replicated(time.Second)(c)
				c.Config.Client.Cache = "1h/0s"
			},
			want:  evidence.Failed,
			cause: "DNS gives working addresses, but requests still fail (no response",
		},
		"errors with the status 200": {
			plant: func(c *cluster) {
				c.DatabaseUse = applicationtest.Required
				c.MasksErrors = true
			},
			want:  evidence.Failed,
			cause: lostDatabase,
		},
		"loss of the function": {
			plant: uses(applicationtest.Optional),
			fault: "function orders down",
			want:  evidence.Failed,
			cause: "every path leads through the function orders",
		},
	} {
		t.Run(name, test.run)
	}
}

// The second trial would see no failure if it began while a cache still had the standby's address.
func TestEachTrialMeasuresTheWholeFailover(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		const clientCache, betweenRequests = time.Minute, 2 * time.Second
		c.Config.Client.Cache = "60s/0s"
		app := c.Open(t)
		longest := c.API.Detection + c.API.TTL + clientCache + betweenRequests
		for trial := range 2 {
			r, err := try(t, app, primaryZoneDown)
			if err != nil {
				t.Fatal(err)
			}
			if took := time.Duration(*r.Time); took < c.API.Detection || took > longest {
				t.Errorf("trial %d: the recovery took %v, want %v to %v", trial, took, c.API.Detection, longest)
			}
			p := r.Phases
			if time.Duration(p.Detection) != c.API.Detection || p.Detection+p.ResolverCache+p.ClientCache != *r.Time {
				t.Errorf("trial %d: the phases are %+v, want %v for detection, and %v in all", trial, p, c.API.Detection, r.Time)
			}
		}
	})
}

func TestDisturbedMeasurementHasNoVerdict(t *testing.T) {
	for want, disturb := range map[string]func(*testing.T, *cluster){
		"somebody changed the DNS clock": func(_ *testing.T, c *cluster) { c.AdvanceClock(time.Hour) },
		"the fault was cleared": func(t *testing.T, c *cluster) {
			request := &adminv1.ClearDnsFaultsRequest{Ids: []string{parseFault(t, primaryZoneDown).OutageID()}}
			if _, err := c.Config.Admin.ClearDnsFaults(t.Context(), request); err != nil {
				t.Error(err)
			}
		},
	} {
		applicationtest.Run(t, func(t *testing.T, c *cluster) {
			app := c.Open(t)
			time.AfterFunc(2345*time.Millisecond, func() { disturb(t, c) })
			if r, err := try(t, app, primaryZoneDown); r != nil || err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %+v and the error %v, want only the error %q", r, err, want)
			}
		})
	}
}
