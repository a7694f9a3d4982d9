package examples

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"text/template"
)

const (
	generatedTemplate = "testdata/generated/application.yaml"
	tierProgram       = "testdata/generated/tier.py"
	partnerRegion     = "eu-west-1"
)

// zones holds the last letters of the zones that generated applications use.
var zones = []string{"a", "b", "c"}

// weaknesses lists what a design can have in only one zone.
var weaknesses = []string{"database", "NAT gateway", "DNS", "function", "target", "endpoint"}

// design describes a generated application. It is a chain of tiers, each behind a private API. One tier may use a
// database, whose name a hub may resolve, and one tier may call out through NAT gateways.
type design struct {
	CallerZone    string
	EndpointZones []string
	Tiers         []tier
	// DatabaseZones holds the zone of the database and of its replica, if there is a database.
	DatabaseZones []string
	DatabaseTier  int
	// Pools is true if the connections to the databases stay open.
	Pools                       bool
	InboundZones, OutboundZones []string
	NATZones                    []string
	PartnerTier                 int
	PartnerURL                  string
	// WayOut is what the partner's tier reaches through the NAT gateways: "partner", "localhost" or "AWS".
	WayOut string

	// Weakness is empty for a sound design. Otherwise the loss of WeakZone breaks the application, and the cause names
	// WeakResource.
	Weakness, WeakZone, WeakResource string
}

// tier is a function with subnets in zones, or a server in each of the zones behind a load balancer.
type tier struct {
	Number     int
	IsFunction bool
	Zones      []string
}

// generateDesign returns a sound design for an even seed. The odd seeds take turns with the weaknesses.
func generateDesign(seed uint64) *design {
	r := rand.New(rand.NewPCG(seed, 0))
	severalZones := func() (chosen []string) {
		for _, i := range r.Perm(len(zones))[:2+r.IntN(2)] {
			chosen = append(chosen, zones[i])
		}
		return chosen
	}
	d := &design{CallerZone: severalZones()[0], EndpointZones: severalZones(), Pools: r.IntN(2) == 0}
	if seed%2 == 1 {
		d.Weakness = weaknesses[seed/2%uint64(len(weaknesses))]
	}
	for n := range []int{1, 1, 2, 2, 3}[r.IntN(5)] {
		d.Tiers = append(d.Tiers, tier{Number: n, IsFunction: r.IntN(2) == 0, Zones: severalZones()[:2]})
	}
	if d.Weakness == "database" || d.Weakness == "DNS" || r.IntN(3) > 0 {
		d.DatabaseZones = severalZones()[:2]
		d.DatabaseTier = r.IntN(len(d.Tiers))
	}
	if d.Weakness == "DNS" || d.DatabaseZones != nil && r.IntN(2) == 0 {
		d.InboundZones = severalZones()
		d.OutboundZones = severalZones()
	}
	if d.Weakness == "NAT gateway" || r.IntN(2) == 0 {
		d.NATZones = zones
		d.PartnerTier = r.IntN(len(d.Tiers))
	}
	if d.Weakness != "" {
		d.plantWeakness(r)
	}
	if d.NATZones != nil {
		d.WayOut = []string{"partner", "localhost", "AWS"}[r.IntN(3)]
	}
	if d.WayOut == "AWS" && !d.Tiers[d.PartnerTier].IsFunction {
		// Outages do not affect a server's calls to AWS.
		d.WayOut = "partner"
	}
	return d
}

func (d *design) plantWeakness(r *rand.Rand) {
	d.WeakZone = zones[r.IntN(len(zones))]
	once := []string{d.WeakZone}
	twice := []string{d.WeakZone, d.WeakZone}
	weakTier := &d.Tiers[r.IntN(len(d.Tiers))]
	switch d.Weakness {
	case "endpoint":
		d.EndpointZones = once
		d.WeakResource = "endpoint Endpoint"
	case "target":
		weakTier.IsFunction = false
		weakTier.Zones = twice
		d.WeakResource = fmt.Sprint("target group Group", weakTier.Number)
	case "function":
		weakTier.IsFunction = true
		weakTier.Zones = once
		d.WeakResource = fmt.Sprint("function Function", weakTier.Number)
	case "database":
		d.DatabaseZones = twice[:1+r.IntN(2)]
		d.WeakResource = "server Database"
	case "NAT gateway":
		d.NATZones = once
		d.WeakResource = "NAT device Nat" + d.WeakZone
	case "DNS":
		// An open connection needs no lookup, so it would outlive the loss.
		d.Pools = false
		if r.IntN(2) == 0 {
			d.InboundZones = twice
			d.WeakResource = "Resolver endpoint Inbound"
		} else {
			d.OutboundZones = twice
			d.WeakResource = "Resolver endpoint Outbound"
		}
	}
}

// inherentFailures names the failures that no application of this shape survives, because it has one of each.
func (d *design) inherentFailures() []string {
	names := []string{"endpoint:Endpoint", "peering:Peering", "region:" + partnerRegion}
	for _, t := range d.Tiers {
		names = append(names, fmt.Sprint("function:Function", t.Number))
	}
	return names
}

// URLsOf returns the URLs that a tier calls, as a text for Fn::Sub.
func (d *design) URLsOf(t tier) string {
	var urls []string
	if t.Number+1 < len(d.Tiers) {
		urls = append(urls, fmt.Sprintf("https://${Api%d}.execute-api.%s.amazonaws.com/prod/", t.Number+1, region))
	}
	if d.NATZones != nil && t.Number == d.PartnerTier {
		urls = append(urls, d.PartnerURL)
	}
	return strings.Join(urls, " ")
}

// DatabasesOf returns the host names of the databases that a tier uses.
func (d *design) DatabasesOf(t tier) string {
	if t.Number != d.DatabaseTier {
		return ""
	}
	var hosts []string
	for i := range d.DatabaseZones {
		hosts = append(hosts, fmt.Sprintf("db%d.shop.example", i))
	}
	return strings.Join(hosts, " ")
}

// NATFor returns the zone of the NAT gateway that a zone's subnet uses.
func (d *design) NATFor(zone string) string {
	if slices.Contains(d.NATZones, zone) {
		return zone
	}
	return d.NATZones[0]
}

// template returns the design's CloudFormation template.
func (d *design) template() (string, error) {
	parsed, err := template.New("application.yaml").Funcs(template.FuncMap{
		"zones":  func() []string { return zones },
		"number": func(zone string) int { return slices.Index(zones, zone) + 1 },
		"vpc":    func(name string, number int) map[string]any { return map[string]any{"Name": name, "Number": number} },
		"code": func() (string, error) {
			code, err := os.ReadFile(tierProgram)
			if err != nil {
				return "", err
			}
			quoted, err := json.Marshal(string(code))
			return string(quoted), err
		},
	}).ParseFiles(generatedTemplate)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = parsed.Execute(&text, d)
	return text.String(), err
}
