package experiment

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dnsprop/profilefile"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These constants describe the size of a temporary or simulated cluster.
const (
	DefaultNodes = 3
	DefaultEdges = 2
	MaxNodes     = 7
	MaxEdges     = 200
	MaxDNSSpeed  = 3600
)

// Cluster describes the cluster of an experiment. A zero field is not stated.
type Cluster struct {
	Nodes        int             `yaml:"nodes,omitempty" json:"nodes"`
	Edges        int             `yaml:"edges,omitempty" json:"edges"`
	DNSProfile   string          `yaml:"dns_profile,omitempty" json:"dns_profile,omitempty"`
	DNSSpeed     float64         `yaml:"dns_speed,omitempty" json:"dns_speed"`
	MaxStaleness StalenessBounds `yaml:"max_staleness,omitempty" json:"max_staleness_ms,omitempty"`
	// ElectionTimeout is the nodes' heartbeat and election timeout.
	ElectionTimeout Milliseconds `yaml:"election_timeout,omitempty" json:"election_timeout_ms,omitempty"`
	// FunctionConcurrency limits the processes of each deployed function.
	FunctionConcurrency int `yaml:"function_concurrency,omitempty" json:"function_concurrency,omitempty"`
	// Zones lists the availability zones among which the processes are distributed.
	Zones []string `yaml:"zones,omitempty,flow" json:"zones,omitempty"`
	// CustomDNS is the content of the profile DNSProfile, or nil if that profile is built in.
	CustomDNS *statev1.DnsProfile `yaml:"-" json:"-"`
}

// Milliseconds is a duration that JSON has in milliseconds, and YAML with its unit.
type Milliseconds time.Duration

// MarshalJSON implements json.Marshaler.
func (m Milliseconds) MarshalJSON() ([]byte, error) {
	return json.Marshal(time.Duration(m).Milliseconds())
}

// MarshalYAML implements yaml.Marshaler.
func (m Milliseconds) MarshalYAML() (any, error) { return time.Duration(m), nil }

// CheckElectionTimeout returns an error if a cluster of an experiment cannot have an election timeout.
func CheckElectionTimeout(timeout time.Duration) error {
	if timeout < 100*time.Millisecond || timeout > 10*time.Second {
		return errors.New("must be a time from 100ms to 10s")
	}
	return nil
}

// ElectionTimeoutOrDefault returns the election timeout of the nodes.
func (c Cluster) ElectionTimeoutOrDefault() time.Duration {
	return cmp.Or(time.Duration(c.ElectionTimeout), time.Second)
}

// StalenessBounds holds how long edges serve without contact to the nodes, by an edge's name or by AllEdges. A bound of
// 0 means no limit.
type StalenessBounds map[string]time.Duration

// AllEdges is the key of the bound for the edges that have no bound of their own.
const AllEdges = "edges"

// TestedBound is the staleness bound of one edge in the experiments that test guarantee 8 without stating a bound.
const TestedBound = 2 * time.Second

// EdgeName returns the name of an edge, counted from 1.
func EdgeName(number int) string { return "edge" + strconv.Itoa(number) }

// Of returns the bound of an edge.
func (b StalenessBounds) Of(edge string) time.Duration {
	if bound, found := b[edge]; found {
		return bound
	}
	return b[AllEdges]
}

// Set parses and stores the bound of an edge, or of AllEdges.
func (b StalenessBounds) Set(edge, text string) error {
	bound, err := time.ParseDuration(text)
	if err != nil || bound != 0 && bound < time.Millisecond {
		return fmt.Errorf("the staleness bound %q must be a time such as 30s, or 0 for no bound", text)
	}
	b[edge] = bound
	return nil
}

// MarshalJSON implements json.Marshaler. It writes milliseconds.
func (b StalenessBounds) MarshalJSON() ([]byte, error) {
	milliseconds := map[string]int64{}
	for edge, bound := range b {
		milliseconds[edge] = bound.Milliseconds()
	}
	return json.Marshal(milliseconds)
}

func (b StalenessBounds) String() string {
	edges := map[time.Duration][]string{}
	for _, edge := range slices.Sorted(maps.Keys(b)) {
		edges[b[edge]] = append(edges[b[edge]], edge)
	}
	var parts []string
	for _, bound := range slices.Sorted(maps.Keys(edges)) {
		parts = append(parts, fmt.Sprintf("a staleness bound of %v at %s", bound, wording.ShortList(edges[bound])))
	}
	return cmp.Or(strings.Join(parts, ", "), "no staleness bound")
}

// forEdges returns an entry for each of the first edges that has a bound.
func (b StalenessBounds) forEdges(count int) StalenessBounds {
	each := StalenessBounds{}
	for i := range count {
		if edge := EdgeName(i + 1); b.Of(edge) > 0 {
			each[edge] = b.Of(edge)
		}
	}
	return each
}

// CheckEdges returns an error if a bound names an edge that a cluster with so many edges lacks.
func (b StalenessBounds) CheckEdges(count int) error {
	for _, edge := range slices.Sorted(maps.Keys(b)) {
		number, _ := strconv.Atoi(strings.TrimPrefix(edge, "edge"))
		if edge != AllEdges && (edge != EdgeName(number) || number < 1 || number > count) {
			return fmt.Errorf("a staleness bound names %q, but the edges are edge1 to %s", edge, EdgeName(count))
		}
	}
	return nil
}

// Or returns c, completed with the fields of another description.
func (c Cluster) Or(other Cluster) Cluster {
	c.Nodes = cmp.Or(c.Nodes, other.Nodes)
	c.Edges = cmp.Or(c.Edges, other.Edges)
	if c.DNSProfile == "" {
		c.DNSProfile = other.DNSProfile
		c.CustomDNS = other.CustomDNS
	}
	c.DNSSpeed = cmp.Or(c.DNSSpeed, other.DNSSpeed)
	c.ElectionTimeout = cmp.Or(c.ElectionTimeout, other.ElectionTimeout)
	c.FunctionConcurrency = cmp.Or(c.FunctionConcurrency, other.FunctionConcurrency)
	if c.Zones == nil {
		c.Zones = other.Zones
	}
	if c.MaxStaleness == nil {
		c.MaxStaleness = other.MaxStaleness
	}
	return c
}

// ClusterWith returns the cluster to start for the experiment. The overrides take precedence over the file.
func (e *Experiment) ClusterWith(overrides Cluster) Cluster {
	c := overrides.Or(e.Cluster).Or(Cluster{Nodes: DefaultNodes, Edges: DefaultEdges, DNSSpeed: 1})
	needsBound := func(a *Activity) bool { return a.Provider.Postern != nil && a.Provider.Postern.Guarantee == 8 }
	if c.MaxStaleness == nil && slices.ContainsFunc(e.Activities(), needsBound) {
		c.MaxStaleness = StalenessBounds{EdgeName(2): TestedBound}
	}
	c.MaxStaleness = c.MaxStaleness.forEdges(c.Edges)
	return c
}

// Unmet describes a stated property that an actual cluster lacks, or returns an empty string.
func (c Cluster) Unmet(actual Cluster) string {
	switch wanted := c.Or(actual); {
	case wanted.Nodes != actual.Nodes:
		return wording.Counted(c.Nodes, "node")
	case wanted.Edges != actual.Edges:
		return wording.Counted(c.Edges, "edge")
	case wanted.ElectionTimeoutOrDefault() != actual.ElectionTimeoutOrDefault():
		return fmt.Sprint("an election timeout of ", c.ElectionTimeoutOrDefault())
	case wanted.FunctionConcurrency != actual.FunctionConcurrency:
		return fmt.Sprint("a function concurrency of ", c.FunctionConcurrency)
	case !slices.Equal(wanted.Zones, actual.Zones):
		return "the zones " + strings.Join(c.Zones, ",")
	case wanted.DNSProfile != actual.DNSProfile:
		return "the DNS profile " + c.DNSProfile
	case !proto.Equal(wanted.CustomDNS, actual.CustomDNS):
		return "other values in the DNS profile " + c.DNSProfile
	case wanted.DNSSpeed != actual.DNSSpeed:
		return fmt.Sprintf("the DNS speed %g", c.DNSSpeed)
	case c.MaxStaleness.CheckEdges(actual.Edges) != nil:
		return c.MaxStaleness.String()
	case c.MaxStaleness != nil && !maps.Equal(c.MaxStaleness.forEdges(actual.Edges), actual.MaxStaleness):
		return c.MaxStaleness.forEdges(actual.Edges).String()
	}
	return ""
}

// String describes an actual cluster.
func (c Cluster) String() string {
	dns := "the default DNS delays"
	if c.DNSProfile != "" {
		dns = "the DNS profile " + c.DNSProfile
	}
	if c.CustomDNS != nil {
		dns += fmt.Sprintf(" (custom, TTL %ds)", c.CustomDNS.GetPositiveTtl())
	}
	if c.DNSSpeed != 0 && c.DNSSpeed != 1 {
		dns += fmt.Sprintf(" at %g times real time", c.DNSSpeed)
	}
	parts := []string{wording.Counted(c.Nodes, "node"), wording.Counted(c.Edges, "edge")}
	if len(c.Zones) > 0 {
		parts = append(parts, "the zones "+strings.Join(c.Zones, ","))
	}
	if c.ElectionTimeout != 0 {
		parts = append(parts, fmt.Sprint("an election timeout of ", c.ElectionTimeoutOrDefault()))
	}
	if c.FunctionConcurrency != 0 {
		parts = append(parts, fmt.Sprint("a function concurrency of ", c.FunctionConcurrency))
	}
	return fmt.Sprintf("%s, %s, and %v", strings.Join(parts, ", "), dns, c.MaxStaleness)
}

func (p *parser) parseCluster(v *document.Value) (c Cluster) {
	p.parseStrictMap(v, "the cluster", keyParsers{
		"nodes":       p.countParser(&c.Nodes, "nodes", MaxNodes),
		"edges":       p.countParser(&c.Edges, "edges", MaxEdges),
		"dns_profile": func(v *document.Value) { c.DNSProfile, c.CustomDNS = p.parseDNSProfile(v) },
		"dns_speed": func(v *document.Value) {
			c.DNSSpeed, _ = v.Float()
			if !(c.DNSSpeed >= 1 && c.DNSSpeed <= MaxDNSSpeed) {
				p.errorf(v, "dns_speed must be a number from 1 to %d", MaxDNSSpeed)
			}
		},
		"election_timeout": func(v *document.Value) {
			// Text that is no time yields 0, which is out of range.
			timeout, _ := time.ParseDuration(v.Text)
			if err := CheckElectionTimeout(timeout); err != nil {
				p.errorf(v, "election_timeout %v", err)
			}
			c.ElectionTimeout = Milliseconds(timeout)
		},
		"zones": func(v *document.Value) {
			p.forEachItem(v, "zones", func(v *document.Value) {
				if !zoneName().MatchString(v.Text) {
					p.errorf(v, "the zone %q must be a letter, or a name such as us-west-2a", v.Text)
				}
				c.Zones = append(c.Zones, v.Text)
			})
		},
		"function_concurrency": p.countParser(&c.FunctionConcurrency, "function_concurrency", math.MaxInt32),
		"max_staleness":        func(v *document.Value) { c.MaxStaleness = p.parseStalenessBounds(v) },
	})
	if err := c.MaxStaleness.CheckEdges(cmp.Or(c.Edges, DefaultEdges)); err != nil {
		p.errorf(v.Get("max_staleness"), "%v", err)
	}
	return c
}

var zoneName = pattern.Lazy(`^([a-z]+(-[a-z]+)+-[0-9]+)?[a-z]$`)

// parseDNSProfile reads the name of a built-in profile, or the keys of a custom profile.
func (p *parser) parseDNSProfile(v *document.Value) (name string, custom *statev1.DnsProfile) {
	var err error
	if v.Kind == document.Map {
		name, custom, err = profilefile.ParseValue(v, nil)
	} else {
		name = v.Text
		_, err = propagation.ResolveProfile(name, nil)
	}
	if located, ok := errors.AsType[*document.Error](err); ok {
		p.errs = append(p.errs, located)
	} else if err != nil {
		p.errorf(v, "%v", err)
	}
	return name, custom
}

// parseStalenessBounds reads one time for all edges, or a time for each named edge.
func (p *parser) parseStalenessBounds(v *document.Value) StalenessBounds {
	fields := v.Fields
	if v.Kind != document.Map {
		fields = []document.Field{{Key: AllEdges, Value: v}}
	}
	bounds := StalenessBounds{}
	for _, f := range fields {
		if err := bounds.Set(f.Key, f.Value.Text); err != nil {
			p.errorf(f.Value, "%v", err)
		}
	}
	return bounds
}

func (p *parser) countParser(into *int, what string, most int) func(*document.Value) {
	return func(v *document.Value) {
		n, err := strconv.Atoi(v.Text)
		if err != nil || n < 1 || n > most {
			p.errorf(v, "%s must be a number from 1 to %d", what, most)
			return
		}
		*into = n
	}
}
