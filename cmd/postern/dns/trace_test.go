package dns

import (
	"bytes"
	"strings"
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// dns trace names what a place rejected, with the reason.
func TestRejectionsArePrinted(t *testing.T) {
	rejections := []*adminv1.Rejection{
		{Place: "dns1-ns2", Resource: "change/C1", Reason: "no address"}, {Place: "dns1-resolver", Resource: "vpc/vpc-1", Reason: "address in use"},
		{Place: "dns1-resolver", Resource: "vpc/vpc-2", Reason: "address in use"}, {Place: "dns1-resolver", Reason: "not signed"},
	}
	change := &adminv1.DnsChangeStatus{Id: "C1", Index: 7, Status: "REJECTED", Names: []string{"a.example.com."}}
	for _, place := range []string{"ns1", "ns2", "ns3", "ns4"} {
		change.Instants = append(change.Instants, &adminv1.AuthorityInstant{Place: place, Visible: true})
	}
	var out bytes.Buffer
	g := &cli.Globals{Stdout: &out}
	if err := printChanges(g, []*adminv1.DnsChangeStatus{change}, rejections, 1); err != nil {
		t.Fatal(err)
	}
	var rows []string
	for line := range strings.Lines(out.String()) {
		rows = append(rows, strings.Join(strings.Fields(line), " "))
	}
	for _, want := range []string{"C1 7 REJECTED visible rejected visible visible a.example.com.", "dns1-ns2 change/C1 no address", "dns1-resolver vpc/vpc-1 address in use", "dns1-resolver the snapshot not signed"} {
		if !strings.Contains(strings.Join(rows, "\n"), want) {
			t.Errorf("%q is missing from\n%s", want, out.String())
		}
	}
	out.Reset()
	g.Output = "json"
	if err := printChanges(g, []*adminv1.DnsChangeStatus{change}, rejections, 1); err != nil {
		t.Fatal(err)
	}
	if strings.Count(out.String(), `"visible":false`)+strings.Count(out.String(), `"visible": false`) != 1 || !strings.Contains(out.String(), "vpc/vpc-2") {
		t.Errorf("printed changes = %s, want one invisible change and the resource vpc/vpc-2", out.String())
	}
}

func TestPendingChangeIsShownOnTheDNSClock(t *testing.T) {
	instant := &adminv1.AuthorityInstant{WallUnixNano: time.Now().Add(59 * time.Minute).UnixNano()}
	change := &adminv1.DnsChangeStatus{Names: []string{"a."}, Instants: []*adminv1.AuthorityInstant{instant, instant, instant, instant}}
	var out bytes.Buffer
	if err := printChanges(&cli.Globals{Stdout: &out}, []*adminv1.DnsChangeStatus{change}, nil, 3); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"in 2h", "on the DNS clock, which runs at 3 times real time"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from\n%s", want, out.String())
		}
	}
}
