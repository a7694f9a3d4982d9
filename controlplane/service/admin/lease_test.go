package admin

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestOnlyASilentHolderLosesItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leases Leases
		holders := []string{"alive", "killed"}
		check := func(seconds int) (late []string) {
			for range seconds {
				leases.renew("alive")
				late = leases.overdue(holders)
				time.Sleep(time.Second)
			}
			return late
		}
		if late := check(10); late != nil {
			t.Errorf("within their leases, %v are overdue", late)
		}
		// The machine stands still, or another node leads.
		time.Sleep(time.Minute)
		if late := check(10); late != nil {
			t.Errorf("after a pause of the checks, %v are overdue", late)
		}
		if late := check(10); !slices.Equal(late, []string{"killed"}) {
			t.Errorf("got %v, want only the silent holder", late)
		}
	})
}

func TestExpiryEndsOnlyWhatTheSilentHolderHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leases := &Leases{}
		l := newLab(t)
		l.AdminServer = New(Config{Config: l.Config, Membership: l.node, Places: l.places, Questions: noAnswers, Leases: leases})
		const dead, alive = "http://127.0.0.1:1", "http://127.0.0.1:2"
		settings := &statev1.Settings{Functions: map[string]string{"a": alive, "b": dead}, DeployedFunctions: dead}
		l.Cluster.Put(t, state.NewRecord(state.SettingsKey(), settings))
		hold := func(url string) { ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{HeldFunctionUrl: url})) }
		hold(dead)
		hold("http://unregistered")
		for service, holder := range map[string]string{"ec2": fault.LeasedHolder + "dead", "s3": fault.LeasedHolder + "alive", "iam": "other"} {
			ok(l.SetDnsFault(l.Ctx(), &adminv1.SetDnsFaultRequest{Outage: "calls " + service + " down", Holder: holder, IsHeld: true}))
		}
		for range 2 * leaseLife / time.Second {
			hold(alive)
			leases.renew(fault.LeasedHolder + "alive")
			leases.renew("stranger")
			if _, isKept := leases.renewed["stranger"]; isKept {
				t.Fatal("any caller can fill the leases")
			}
			if err := leases.Expire(l.Ctx(), l.Config.WithDefaults()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		s := l.View().Settings()
		if len(s.GetFunctions()) != 1 || s.GetDeployedFunctions() != "" || !slices.Equal(s.GetHeldFunctionUrls(), []string{alive}) {
			t.Errorf("got the settings %v", s)
		}
		if left := fmt.Sprint(storedFaults(l.View())); strings.Contains(left, "ec2") || len(storedFaults(l.View())) != 2 {
			t.Errorf("got the faults %s", left)
		}
	})
}
