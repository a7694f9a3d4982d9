package outage

import (
	"strings"
	"testing"
)

func textsOf(outages List) string {
	var texts []string
	for _, o := range outages {
		texts = append(texts, o.GetFault())
	}
	return strings.Join(texts, ", ")
}

func TestWhichOutagesApply(t *testing.T) {
	all := List{
		{Fault: "a slow", Zone: "a", Share: 1, DelayNanos: 1},
		{Fault: "b lossy", Zone: "b", Share: 0.5},
		{Fault: "c down", Zone: "c", Share: 1},
		{Fault: "west down", Region: "west", Share: 1},
		{Fault: "eni status", Interfaces: []string{"eni"}, Share: 1, Status: 503},
		{Fault: "pcx down", Link: "pcx", Share: 1},
	}
	for name, c := range map[string]struct {
		got  List
		want string
	}{
		"total outages":           {all.Where(IsTotal), "c down, west down, pcx down"},
		"the first total outage":  {List{all.Total()}, "c down"},
		"degraded zones":          {all.Where(DegradesZone), "a slow, b lossy"},
		"after two zones":         {all[:3].AfterZones([]string{"a", "c"}), "b lossy, c down"},
		"a regional service":      {all.OfService("ec2", "west"), "west down"},
		"a global service":        {all.OfService("iam", "west"), ""},
		"no region":               {all.InRegion(""), ""},
		"an interface":            {all.AtInterface("west", "b", "eni"), "b lossy, west down, eni status"},
		"an interface of no zone": {all.AtInterface("", "", "other"), ""},
		"a link":                  {all.OnLinks("pcx"), "pcx down"},
		"other links":             {all.OnLinks("", "tgw"), ""},
		"a malformed ARN":         {all.OfFunction("arn:aws:lambda:west"), ""},
	} {
		if got := textsOf(c.got); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
