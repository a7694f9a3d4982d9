package progress

import (
	"strings"
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestObstacle(t *testing.T) {
	now := time.Now()
	soon := now.Add(90 * time.Second)
	change := func(version uint64) *adminv1.DnsChangeStatus {
		return &adminv1.DnsChangeStatus{Id: "C1", Index: version, Names: []string{"a.example."}}
	}
	ready := func(id string, version uint64) *adminv1.Place {
		return &adminv1.Place{Id: id, State: "ready", Version: version}
	}
	lost := Step{Change: change(8), Place: "dns1-ns1", State: "lost"}
	waiting := Step{Change: change(7), Place: "dns1-ns1", State: "waiting", Now: now, Until: soon, UntilWall: soon}
	frozen := Step{Change: change(7), Place: "dns1-ns1", State: "waiting", Now: now, Until: soon}
	overtaken := Step{Change: change(7), Place: "dns1-ns1", State: "overtaken"}
	cached := Step{Change: change(7), Place: "dns1-vpc-1/us-west-2a", State: "stale", Now: now, Until: soon, UntilWall: soon}
	for _, c := range []struct {
		name        string
		place       *adminv1.Place
		version     uint64
		steps       []Step
		reason, fix string
		stuck       bool
	}{
		{"current", ready("edge1", 9), 9, nil, "", "", false},
		{"slow", ready("edge1", 8), 9, []Step{lost}, "has not acknowledged version 9", "its disk", false},
		{"future", ready("edge1", 9), 50, nil, "the newest version is 9", "--latest", false},
		{"unreachable", &adminv1.Place{Id: "edge1", State: "unreachable", Reason: "silent"}, 9, nil, "silent", "places remove edge1", true},
		{"lost behind a delayed change", ready("dns1-ns1", 6), 9, []Step{waiting, lost}, "version 8 (a.example.) was lost", "deploy", true},
		{"lost after the version", ready("dns1-ns1", 6), 7, []Step{waiting, lost}, "still propagating, for another", "advance 1m31s", false},
		{"frozen", ready("dns1-ns1", 6), 9, []Step{frozen}, "the DNS clock is frozen", "--speed 1", true},
		{"overtaken after it was acknowledged", ready("dns1-ns1", 9), 9, []Step{overtaken}, "overtaken", "deploy", true},
		{"cached in a VPC", ready("dns1-resolver", 6), 9, []Step{cached}, "cached answer in dns1-vpc-1/us-west-2a", "advance", false},
		{"cached at another server", ready("dns2-resolver", 9), 9, []Step{cached}, "", "", false},
	} {
		e := Evidence{Status: &adminv1.StatusResponse{Index: 9}, Steps: c.steps}
		o, found := e.Obstacle(c.place, c.version)
		if found != (c.reason != "") || !strings.Contains(o.Reason, c.reason) || !strings.Contains(o.Fix, c.fix) || o.Stuck != c.stuck {
			t.Errorf("%s: got %+v, %v", c.name, o, found)
		}
	}
}
