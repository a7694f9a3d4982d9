package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/condition"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/netx/localhost"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Status is the command `postern status`.
type Status struct {
	cli.Client
	Ready bool `help:"Report only whether the node is ready, as /readyz does. The exit code is 1 if it is not, for use in health checks."`
}

// Help is shown by `postern status --help`.
func (Status) Help() string {
	return `Shows the leader, the latest version (the Raft index of the last write), and the version and lag of each
place: an edge, a name server or a resolver. Problems are listed with their reasons and suggested fixes.

Examples:
  postern status
  postern status --api http://127.0.0.1:4780,http://127.0.0.1:4880    # the first that can be reached
  postern status --ready                                              # health check of a container
  postern status -o json | jq '.places[] | select(.state != "ready")'

The exit code is 1 if there is no leader. The places then keep serving, but their state is unknown.

STATE is ready, starting, unreachable, unknown, nacked or degraded. A nacked place has rejected some resources. A
degraded place serves requests but has another problem, such as a cache that it cannot write. The cluster's ID changes
with every restore.`
}

// nodeJSON and the following types are the JSON output of status, which other commands share.
type nodeJSON struct {
	ID        string `json:"id"`
	Address   string `json:"address"`
	Role      string `json:"role"`
	Applied   uint64 `json:"applied"`
	Reachable bool   `json:"reachable"`
	Problem   string `json:"problem,omitempty"`
	// MissingContent counts the content files of which the node has no intact copy.
	MissingContent uint32 `json:"missing_content,omitempty"`
	// Divergence describes how the node's state differs from the leader's.
	Divergence string         `json:"divergence,omitempty"`
	LastKnown  *lastKnownJSON `json:"last_known,omitempty"`
	// CannotReach lists the running nodes that this node cannot call.
	CannotReach []string `json:"cannot_reach,omitempty"`
	// SlowRoundTripMs is set for a slow node, and ClockOffsetMs for a node with a wrong clock.
	SlowRoundTripMs int64 `json:"slow_round_trip_ms,omitempty"`
	ClockOffsetMs   int64 `json:"clock_offset_ms,omitempty"`
}

// lastKnownJSON is the last known version of a node or a place whose version is unknown.
type lastKnownJSON struct {
	Version uint64 `json:"version"`
	AgeMs   int64  `json:"age_ms"`
}

func lastKnownOf(last *adminv1.LastKnown) *lastKnownJSON {
	if last == nil {
		return nil
	}
	return &lastKnownJSON{last.GetVersion(), last.GetAgeMs()}
}

type placeJSON struct {
	ID          string `json:"id"`
	Kind        string `json:"kind"`
	AZ          string `json:"az"`
	Address     string `json:"address"`
	Version     uint64 `json:"version"`
	State       string `json:"state"`
	Reason      string `json:"reason"`
	LastContact string `json:"last_contact"`
	// Fix says what the user can do about the problem that Reason describes.
	Fix string `json:"fix,omitempty"`
	// Rejections lists the resources whose newest version this place (an edge, name server or resolver)
	// could not apply.
	Rejections []cli.Rejection `json:"rejections,omitempty"`
	LastKnown  *lastKnownJSON  `json:"last_known,omitempty"`
}

type statusJSON struct {
	Index  uint64        `json:"index"`
	Leader string        `json:"leader"`
	Term   uint64        `json:"term,omitempty"`
	Nodes  []nodeJSON    `json:"nodes"`
	Places []placeJSON   `json:"places"`
	DNS    dnsStatusJSON `json:"dns"`
	// ClusterID is empty while a node runs a release without IDs. RestoredAt is omitted unless the cluster was restored.
	ClusterID  string `json:"cluster_id"`
	RestoredAt string `json:"restored_at,omitempty"`
	// VPCAddresses says how VPC addresses are represented on this machine: loopback or sockets. It is
	// omitted if the cluster runs on other machines.
	VPCAddresses string `json:"vpc_addresses,omitempty"`
	// Certificates lists the certificates that need attention.
	Certificates []cli.Held `json:"certificates,omitempty"`
	// UnservedBalancers lists the load balancers on whose addresses no edge listens.
	UnservedBalancers []unservedJSON `json:"unserved_load_balancers,omitempty"`
	// Unserved lists the other resources that lack an edge or a DNS server.
	Unserved []unservedResourcesJSON `json:"unserved,omitempty"`
	// Refused lists the processes that were refused recently, except for those whose place has the reason.
	Refused []refusedJSON `json:"refused,omitempty"`
}

type refusedJSON struct {
	ID     string `json:"id"`
	Host   string `json:"host"`
	Node   string `json:"node"`
	Reason string `json:"reason"`
	Fix    string `json:"fix"`
	AgeMs  int64  `json:"age_ms"`
}

type unservedResourcesJSON struct {
	Resources []string `json:"resources"`
	Reason    string   `json:"reason"`
	Fix       string   `json:"fix"`
	Note      bool     `json:"note,omitempty"`
}

type unservedJSON struct {
	ARN    string `json:"arn"`
	Reason string `json:"reason"`
	Fix    string `json:"fix"`
}

type dnsStatusJSON struct {
	cli.DNSClock
	Faults []faultJSON `json:"faults"`
}

func nodesJSON(nodes []*adminv1.Node) []nodeJSON {
	out := []nodeJSON{}
	for _, n := range nodes {
		out = append(out, nodeJSON{
			ID:              n.GetId(),
			Address:         n.GetAddress(),
			Role:            n.GetRole(),
			Applied:         n.GetApplied(),
			Reachable:       n.GetReachable(),
			Problem:         n.GetProblem(),
			MissingContent:  n.GetMissingContent(),
			Divergence:      n.GetDivergence(),
			CannotReach:     n.GetCannotReach(),
			SlowRoundTripMs: n.GetSlowRoundTripMs(),
			ClockOffsetMs:   n.GetClockOffsetMs(),
			LastKnown:       lastKnownOf(n.GetLastKnown()),
		})
	}
	return out
}

func placesJSON(places []*adminv1.Place) []placeJSON {
	out := []placeJSON{}
	for _, p := range places {
		contact := ""
		if ms := p.GetLastContactMs(); ms != 0 {
			contact = cli.Timestamp(time.UnixMilli(ms))
		}
		out = append(out, placeJSON{
			ID:          p.GetId(),
			Kind:        p.GetKind(),
			AZ:          p.GetAz(),
			Address:     p.GetAddress(),
			Version:     p.GetVersion(),
			State:       p.GetState(),
			Reason:      p.GetReason(),
			LastContact: contact,
			Rejections:  cli.Rejections(p.GetRejections()),
			LastKnown:   lastKnownOf(p.GetLastKnown()),
		})
	}
	return out
}

// withFixes adds to each place the fix for its obstacle.
func withFixes(places []placeJSON, obstacles cli.Obstacles) []placeJSON {
	for i := range places {
		places[i].Fix = obstacles[places[i].ID].Fix
	}
	return places
}

func (c *Status) Run(ctx context.Context, g *cli.Globals) error {
	if c.Ready {
		return c.ready(ctx, g)
	}
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	s, err := client.Status(ctx, &adminv1.StatusRequest{})
	if err != nil {
		return err
	}
	var soon []cli.Held
	var obstacles cli.Obstacles
	if condition.KnowsPlaces(s) {
		soon = cli.EndingSoon(ctx, client)
		obstacles = cli.Explain(ctx, client, s, s.GetPlaces(), s.GetIndex())
	}
	c.print(g, s, c.translated(ctx, client, s), soon, obstacles)
	if s.GetLeader() == "" {
		return fmt.Errorf("no leader: %s", condition.Of(s).WhyNoLeader())
	}
	return nil
}

// translated reports whether the cluster's VPC addresses are mapped to local addresses on this machine.
func (c *Status) translated(ctx context.Context, client adminv1.AdminClient, s *adminv1.StatusResponse) bool {
	for _, text := range c.API {
		u, err := url.Parse(text)
		if err != nil || !localhost.Is(u.Hostname()) {
			return false
		}
	}
	if s.GetLeader() == "" {
		return false
	}
	answer, err := client.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	return err == nil && answer.GetSettings().GetAddresses() != "as-is"
}

// restoredAt returns the time of the cluster's restore, or "" if the cluster was not restored.
func restoredAt(s *adminv1.StatusResponse) string {
	if s.GetRestoredUnixNano() == 0 {
		return ""
	}
	return cli.Timestamp(time.Unix(0, s.GetRestoredUnixNano()))
}

// clusterLabel returns the end of the first line of the status, which identifies the cluster.
func clusterLabel(s *adminv1.StatusResponse) string {
	if s.GetClusterId() == "" {
		return ""
	}
	if at := restoredAt(s); at != "" {
		return fmt.Sprintf("   cluster %s, restored %s", s.GetClusterId(), at)
	}
	return "   cluster " + s.GetClusterId()
}

func statusOf(s *adminv1.StatusResponse) statusJSON {
	return statusJSON{
		ClusterID: s.GetClusterId(), RestoredAt: restoredAt(s), Term: s.GetTerm(),
		Index: s.GetIndex(), Leader: s.GetLeader(), Nodes: nodesJSON(s.GetNodes()), Places: placesJSON(s.GetPlaces()),
		DNS: dnsStatusJSON{
			cli.DNSClock{
				Profile: s.GetDns().GetProfile(),
				Speed:   s.GetDns().GetSpeed(),
				Now:     cli.Timestamp(time.Unix(0, s.GetDns().GetNowUnixNano())),
				Frozen:  s.GetDns().GetFrozen(),
			},
			faultsJSON(s.GetDns().GetFaults()),
		},
	}
}

func (c *Status) print(g *cli.Globals, s *adminv1.StatusResponse, translated bool, soon []cli.Held, obstacles cli.Obstacles) {
	if g.Output == "json" {
		way := ""
		if translated {
			way = cli.VPCAddressKind()
		}
		out := statusOf(s)
		out.Places = withFixes(out.Places, obstacles)
		out.VPCAddresses, out.Certificates = way, soon
		for _, b := range s.GetUnservedBalancers() {
			out.UnservedBalancers = append(out.UnservedBalancers, unservedJSON{b.GetArn(), b.GetReason(), b.GetFix()})
		}
		for _, u := range s.GetUnserved() {
			out.Unserved = append(out.Unserved, unservedResourcesJSON{u.GetNames(), u.GetReason(), u.GetFix(), u.GetNote()})
		}
		for _, r := range s.GetRefused() {
			out.Refused = append(out.Refused, refusedJSON{
				ID:     r.GetId(),
				Host:   r.GetHost(),
				Node:   r.GetNode(),
				Reason: r.GetReason(),
				Fix:    progress.RefusalFix(r),
				AgeMs:  r.GetAgeMs(),
			})
		}
		cli.JSON(g.Stdout, out)
		return
	}
	cli.Fprintf(g.Stdout, "version %d   %s   dns profile %s, speed %g%s\n",
		s.GetIndex(), condition.Of(s).Leadership(), s.GetDns().GetProfile(), s.GetDns().GetSpeed(), clusterLabel(s))
	if translated {
		cli.Fprintf(g.Stdout, "addresses in VPCs: %s\n", cli.VPCAddresses())
	}
	cli.Fprintln(g.Stdout)
	printNodes(g.Stdout, s.GetNodes())
	cli.Fprintln(g.Stdout)
	rows := [][]string{{"PLACE", "KIND", "AZ", "ADDRESS", "VERSION", "LAG", "STATE", "REASON"}}
	var rejections []*adminv1.Rejection
	faulty := map[string]string{}
	for _, r := range progress.FaultRemarks(s) {
		for _, id := range r.Places {
			faulty[id] = r.Text
		}
	}
	for _, p := range s.GetPlaces() {
		if len(p.GetRejections()) > cli.ReasonsShown {
			rejections = append(rejections, p.GetRejections()...)
		}
		known := condition.OfPlace(s, p)
		rows = append(rows, []string{
			p.GetId(),
			p.GetKind(),
			p.GetAz(),
			p.GetAddress(),
			known.Version.String(),
			known.Version.Lag(s.GetIndex()),
			string(known.State),
			cmp.Or(p.GetReason(), faulty[p.GetId()]),
		})
	}
	cli.Table(g.Stdout, rows)
	cli.PrintRejections(g.Stdout, rejections)
	obstacles.PrintFixes(g.Stdout, s.GetPlaces())
	for _, r := range s.GetRefused() {
		o := progress.Refusal(r)
		cli.Fprintf(g.Stdout, "\n%s: %s\n→ %s\n", progress.RefusedName(r), o.Reason, o.Fix)
	}
	for _, b := range s.GetUnservedBalancers() {
		cli.Fprintf(g.Stdout, "\nload balancer %s: %s\n→ %s\n", b.GetName(), b.GetReason(), b.GetFix())
	}
	for _, u := range s.GetUnserved() {
		subject := progress.Names(u.GetNames(), 3)
		if u.GetNote() {
			subject = "note: " + subject
		}
		cli.Fprintf(g.Stdout, "\n%s: %s\n→ %s\n", subject, u.GetReason(), u.GetFix())
	}
	if len(soon) > 0 {
		cli.Fprintln(g.Stdout)
		cli.Table(g.Stdout, certificateRows(soon))
	}
	if faults := s.GetDns().GetFaults(); len(faults) > 0 {
		cli.Fprintln(g.Stdout)
		rows := [][]string{{"FAULT"}}
		for _, f := range faults {
			rows = append(rows, []string{fault.Words(f)})
		}
		cli.Table(g.Stdout, rows)
	}
}

func printNodes(w io.Writer, nodes []*adminv1.Node) {
	leader, broken := condition.LeaderAmong(nodes), condition.BrokenLinksOf(nodes)
	rows := [][]string{{"NODE", "ADDRESS", "ROLE", "APPLIED", "REACHABLE", "PROBLEM"}}
	hasProblems := false
	for _, n := range nodes {
		known := condition.OfNode(n, leader, broken)
		hasProblems = hasProblems || known.Reason != ""
		rows = append(rows, []string{
			n.GetId(),
			n.GetAddress(),
			known.RoleName(),
			known.Version.String(),
			yesNo(n.GetReachable()),
			known.Reason,
		})
	}
	if !hasProblems {
		for i := range rows {
			rows[i] = rows[i][:len(rows[i])-1]
		}
	}
	cli.Table(w, rows)
	for _, link := range broken {
		cli.Fprintf(w, "\n%s\n→ %s\n", link, link.Fix())
	}
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
