package application_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/applicationtest"
)

func TestOpenRefusesWhatCannotBeMeasured(t *testing.T) {
	for want, plant := range map[string]func(*cluster){
		"the DNS clock is frozen":      func(c *cluster) { c.DNSSpeed = 0 },
		"must begin with https://":     func(c *cluster) { c.Config.Client.URL = "shop.internal" },
		"deploy the application first": func(c *cluster) { c.Config.Client.URL = "http://{{api:gone}}/" },
		"come from a stage's cache":    func(c *cluster) { c.StageCache = true },
		"fails without any fault: no response within 2s (security group sg-1": func(c *cluster) {
			c.API.Sites[0].Blocked = true
		},
		"the status 200, which masks an error": func(c *cluster) {
			c.DatabaseUse = applicationtest.Required
			c.Database.Sites[0].Blocked = true
			c.MasksErrors = true
		},
		`the fault "zone us-west-2b down" is in force`: func(c *cluster) {
			request := &adminv1.SetDnsFaultRequest{Outage: primaryZoneDown, DurationMs: 1000}
			if _, err := c.Config.Admin.SetDnsFault(t.Context(), request); err != nil {
				t.Error(err)
			}
		},
		"client failed with exit status 1: the request failed": eachRequestRuns(func(*cluster) bool { return false }),
		"the edges saw no request of the command":              eachRequestRuns(func(*cluster) bool { return true }),
	} {
		applicationtest.Run(t, func(t *testing.T, c *cluster) {
			plant(c)
			app, err := application.Open(t.Context(), c.Config)
			if err == nil {
				app.Close()
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the error is %v, want %q", err, want)
			}
		})
	}
}

func TestDependenciesIncludeStandbysAndCalls(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		c.DatabaseUse = applicationtest.Required
		var got []application.Dependency
		for _, d := range c.Open(t).Dependencies() {
			got = append(got, application.Dependency{Kind: d.Kind, Name: d.Name, Standby: d.Standby, SeenIn: d.SeenIn})
		}
		want := []application.Dependency{
			{Kind: "endpoint", Name: "primary"},
			{Kind: "endpoint", Name: "standby", Standby: true},
			{Kind: "API", Name: "shop"},
			{Kind: "function", Name: "orders"},
			{Kind: "server", Name: "db-1", SeenIn: "the function orders calls db.internal:5432"},
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the dependencies differ (-want +got):\n%s", diff)
		}
	})
}

func TestClientLeavesALostZoneAndReturns(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		app := c.Open(t)
		for _, text := range []string{"zone us-west-2a down", primaryZoneDown} {
			if err := app.PlaceClientFor(t.Context(), []fault.Fault{parseFault(t, text)}); err != nil {
				t.Fatal(err)
			}
			if r, err := try(t, app, text); err != nil || r.Status != evidence.Observed {
				t.Errorf("%s: got %+v (%v), want a recovery", text, r, err)
			}
			if saved := app.Client(); saved.From != "shop" || saved.Subnet != "" {
				t.Errorf("%s: the saved client is %+v, want the place that the user has chosen", text, saved)
			}
		}
	})
}

func TestClientWithoutAnotherPlace(t *testing.T) {
	applicationtest.Run(t, func(t *testing.T, c *cluster) {
		c.IsolatedZone = applicationtest.ZoneB
		app := c.Open(t)
		for texts, want := range map[string]error{
			"region us-west-2 down":                   application.ErrRemovesClient,
			"zone us-west-2a down":                    application.ErrCannotMove,
			"zone us-west-2a down," + primaryZoneDown: application.ErrRemovesClient,
		} {
			var faults []fault.Fault
			for text := range strings.SplitSeq(texts, ",") {
				faults = append(faults, parseFault(t, text))
			}
			if err := app.PlaceClientFor(t.Context(), faults); !errors.Is(err, want) {
				t.Errorf("%s: the error is %v, want %v", texts, err, want)
			}
		}
	})
}
