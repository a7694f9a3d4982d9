package calibrate

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

// pair is a lasting, mild fault that a severe fault joins. It also fixes the roles that a cluster chooses at random.
type pair struct {
	nodes int
	// upstream is the node that serves the edge and the DNS server.
	leader, upstream string
	mild, severe     string
	// severeTime is the duration of the severe fault. A short fault is repeated.
	severeTime time.Duration
}

const rolesFormat = "%d nodes, %s leads, %s serves"

func (p pair) String() string {
	return fmt.Sprintf(rolesFormat+"; %s; %s; %v", p.nodes, p.leader, p.upstream, p.mild, p.severe, p.severeTime)
}

func parsePair(text string) (p pair, err error) {
	parts := strings.Split(text, "; ")
	_, err = fmt.Sscanf(parts[0], rolesFormat, &p.nodes, &p.leader, &p.upstream)
	p.severeTime = longestSevereTime
	if err == nil && len(parts) == 4 {
		p.severeTime, err = time.ParseDuration(parts[3])
	}
	if err != nil || len(parts) < 3 || len(parts) > 4 || p.severeTime <= 0 {
		return p, fmt.Errorf("the pair %q must have the form %q", text, knownPairs[0])
	}
	p.mild = parts[1]
	p.severe = parts[2]
	return p, nil
}

func (p pair) nodeNames() (names []string) {
	for i := range p.nodes {
		names = append(names, fmt.Sprint("n", i+1))
	}
	return names
}

// knownPairs run before the drawn pairs. The cluster's address prefers n1.
var knownPairs = []pair{
	// A slow node must not delay the notice that another is cut off, but must get its time if the majority needs it.
	{5, "n2", "n1", "links n3 nodes delay 500ms", "links n1 nodes blackhole", longestSevereTime},
	{3, "n1", "n1", "links n3 nodes delay 300ms", "process n2 pause", longestSevereTime},
	{3, "n2", "n1", "links n3 nodes delay 300ms", "process n2 kill", longestSevereTime},
	// A backlog must pass a narrow link, and must not take many round trips on a long link.
	{3, "n1", "n1", "links n3 nodes rate 12KB", "process n3 kill", longestSevereTime},
	{3, "n1", "n1", "links n3 nodes delay 400ms", "links n3 nodes blackhole", longestSevereTime},
	// Writes must wait for an election, even at a node that has never forwarded a write.
	{5, "n1", "n2", "links nodes nodes delay 30ms", "process n1 pause", longestSevereTime},
	// Writes that wait at a node must outlast a short cut.
	{3, "n2", "n1", "links n3 nodes delay 5ms", "links n1 nodes blackhole", 1400 * time.Millisecond},
}

// memberFaults returns the rows of the table of faults that slow one member down or that take it out, in a fixed order.
func memberFaults() (mild, severe []fault.Fault) {
	forms := fault.Forms()
	slices.SortFunc(forms, func(a, b fault.Fault) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Effect, b.Effect))
	})
	for _, f := range forms {
		switch {
		case f.Recorded(), f.Kind == fault.Backend:
		case f.Has(fault.Slows), f.Kind == fault.Clock:
			mild = append(mild, f)
		case f.Has(fault.BlocksDials | fault.Stops), f.Effect == fault.Hang, f.Effect == fault.Full:
			severe = append(severe, f)
		}
	}
	return mild, severe
}

func drawPair(seed uint64) pair {
	random := rand.New(rand.NewPCG(seed, 0))
	p := pair{nodes: 3 + 2*random.IntN(2)}
	nodes := p.nodeNames()
	p.leader = nodes[random.IntN(p.nodes)]
	p.upstream = nodes[random.IntN(p.nodes)]
	// A node with a role appears several times, because its faults do more harm.
	members := append(nodes, "n1", p.leader, p.upstream, "edge1", "dns1")
	first := members[random.IntN(len(members))]
	members = slices.DeleteFunc(members, func(name string) bool { return name == first })
	mild, severe := memberFaults()
	p.mild = drawFault(random, mild, first)
	p.severe = drawFault(random, severe, members[random.IntN(len(members))])
	// Each order of magnitude is equally likely, because timeouts have any size.
	ratio := math.Pow(float64(longestSevereTime/shortestSevereTime), random.Float64())
	p.severeTime = time.Duration(float64(shortestSevereTime) * ratio).Round(100 * time.Millisecond)
	return p
}

// drawFault sets every argument, and leaves it to the fault's form which of them apply.
func drawFault(random *rand.Rand, forms []fault.Fault, member string) string {
	// Each order of magnitude is equally likely.
	between := func(low, high float64) float64 { return math.Round(low * math.Pow(high/low, random.Float64())) }
	f := forms[random.IntN(len(forms))]
	f.On = fault.Targets{member}
	f.Time = time.Duration(between(5, 900)) * time.Millisecond
	f.Bytes = int64(between(10, 3000)) * 1000
	f.Percent = between(1, 100) / 10
	f.Factor = between(101, 200) / 100
	switch f.Kind {
	case fault.Link:
		f.To = fault.Targets{"nodes"}
		f.Both = random.IntN(4) > 0
	case fault.Clock:
		f.Time = time.Duration(between(1, 3600)) * time.Second
	}
	return f.String()
}

func TestDrawnPairs(t *testing.T) {
	effects := map[string]bool{}
	for seed := range uint64(300) {
		p := drawPair(seed)
		if again, err := parsePair(drawPair(seed).String()); err != nil || again != p {
			t.Fatalf("the seed and the text of %q give %q, %v", p, again, err)
		}
		for _, text := range []string{p.mild, p.severe} {
			f, err := fault.Parse(text)
			must(t, err)
			effects[fmt.Sprint(f.Kind, " ", f.Effect)] = true
		}
	}
	if mild, severe := memberFaults(); len(effects) != len(mild)+len(severe) {
		t.Errorf("only these effects were drawn: %v", effects)
	}
}
