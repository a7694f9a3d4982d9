package console

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/display/chart"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// The chart shows new answers only where the cluster knows when they begin.
func TestStalenessChart(t *testing.T) {
	committed := time.Unix(1_800_000_000, 0)
	change := &adminv1.DnsChangeStatus{
		Names:               []string{"<b>.example."},
		SubmittedAtUnixNano: committed.UnixNano(),
		Instants: []*adminv1.AuthorityInstant{
			{Place: "ns1", WallUnixNano: committed.Add(30 * time.Second).UnixNano()},
			{Place: "ns2", Lost: true},
		},
	}
	j := &journey{Changes: []*adminv1.DnsChangeStatus{change}, Steps: []progress.Step{
		{Change: change, Place: "r1", Kind: "resolver", State: "waiting", UntilWall: committed.Add(30 * time.Second)},
		{Change: change, Place: "r2", Kind: "resolver", State: "stale", UntilWall: committed.Add(time.Minute)},
		{Change: change, Place: "r3", Kind: "resolver", State: progress.Done},
	}}
	want := []chart.Window{
		{Label: "name server ns1", Note: "visible after 30.0s", Old: 30 * time.Second, New: 30 * time.Second, Renewed: true},
		{Label: "name server ns2", Note: "the change was lost", Old: 10 * time.Second},
		{Label: "r1", Note: "waits for the name servers", Old: 30 * time.Second},
		{Label: "r2", Note: "old for up to 1m0s", Old: time.Minute, New: time.Minute, Renewed: true},
		{Label: "1 resolver cache, caught up", Note: "unknown: up to a TTL longer"},
	}
	if got := j.panels(committed.Add(10 * time.Second)); len(got) != 1 || !slices.Equal(got[0].Windows, want) {
		t.Errorf("got %+v, want the windows %+v", got, want)
	}
	if svg := string(j.Chart()); strings.Contains(svg, "<style") || !strings.Contains(svg, "&lt;b&gt;.example.") {
		t.Errorf("the chart has a style sheet, or does not escape the name: %s", svg)
	}
	j.DNS = &adminv1.DnsStatus{Speed: 20}
	if got := j.panels(committed)[0].Windows[0].Old; got != 10*time.Minute {
		t.Errorf("30 s at speed 20 are drawn as %v, want 10m0s on the DNS clock", got)
	}
	j.DNS = &adminv1.DnsStatus{Frozen: true}
	if svg := j.Chart(); svg != "" {
		t.Errorf("the chart shows real times while the DNS clock is frozen: %s", svg)
	}
}
