package doctor

import (
	"bufio"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/display/condition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	// patience is the timeout of each request.
	patience = 5 * time.Second
	// tolerance is the largest difference between this machine's clock and a node's that is not reported.
	// It is well below the five minutes after which request signatures fail.
	tolerance = 30 * time.Second
	// local is the default of --api.
	local = "http://127.0.0.1:4780"
)

// cluster asks each node that --api names, and then the cluster as a whole.
func (c *Command) cluster(ctx context.Context) (all []finding) {
	usable := false
	for _, url := range c.API {
		found, ok := c.node(ctx, url)
		all, usable = append(all, found...), usable || ok
	}
	if !usable {
		return all
	}
	client, closeConn, err := c.Admin()
	if err != nil {
		return append(all, problem("cluster", err.Error(), "correct --api or the profile of the AWS CLI"))
	}
	defer closeConn()
	// The node limits this call by its heartbeat timeout, and the client notices a node that hangs.
	s, err := client.Status(ctx, &adminv1.StatusRequest{})
	if err != nil {
		return append(all, problem("cluster", status.Convert(err).Message(), statusFix(err)))
	}
	before := len(all)
	known := condition.Of(s)
	if s.GetLeader() == "" {
		all = append(all, problem("cluster", "it has no leader: "+known.WhyNoLeader(),
			"start its nodes: a majority must run and reach each other"))
	} else if !condition.KnowsPlaces(s) {
		all = append(all, problem("cluster", "its leader "+s.GetLeader()+" has not sent the status",
			"try again, or ask another node; if this lasts, check the load of the leader and the network between the nodes"))
	}
	for _, link := range known.BrokenLinks {
		all = append(all, problem("link", link.String(), link.Fix()))
	}
	for _, n := range s.GetNodes() {
		all = append(all, nodeProblems(n, known)...)
	}
	all = append(all, places(ctx, client, s)...)
	for _, b := range s.GetUnservedBalancers() {
		all = append(all, problem("load balancer "+b.GetName(), b.GetReason(), b.GetFix()))
	}
	probeNotes(ctx, s)
	all = append(all, unserved(s)...)
	if !condition.KnowsPlaces(s) {
		return all
	}
	for _, held := range cli.EndingSoon(ctx, client) {
		all = append(all, problem("certificate of "+held.Holder, held.File+" expires at "+held.Expires, held.Advice))
	}
	if stored, err := client.GetSettings(ctx, &adminv1.GetSettingsRequest{}); err == nil && !stored.GetSettings().GetStrict() {
		all = append(all, finding{
			Check: "strict mode", OK: true,
			Found: "it is off, so a test can pass here and fail on AWS",
			Fix:   "repair what `postern warnings` lists, then run `postern admin settings --strict`",
		})
	}
	if !slices.ContainsFunc(all[before:], func(f finding) bool { return !f.OK }) {
		all = append(
			all,
			good(
				"cluster",
				fmt.Sprintf("version %d, leader %s, %s, %s; no API was called, so the network and DNS of clients are unchecked",
					s.GetIndex(), s.GetLeader(), cli.Counted(len(s.GetNodes()), "node"),
					cli.Counted(len(s.GetPlaces()), "place")),
			),
		)
	}
	return all
}

// nodeProblems returns a finding for each problem in the status of a node.
func nodeProblems(n *adminv1.Node, known condition.Cluster) (all []finding) {
	name := "node " + n.GetId()
	switch {
	case n.GetProblem() != "":
		all = append(all, problem(name, n.GetProblem(), nodeFix(apierr.Cause(n.GetProblemCause()))))
	case !n.GetReachable() && len(known.BrokenLinks.At(n.GetId())) == 0:
		fix := "start or resume it, or repair its connection to the other nodes"
		// Removing a node is a write, which needs a leader.
		if known.Leader != "" {
			fix += "; if it is gone permanently: postern admin peers remove " + n.GetId()
		}
		all = append(all, problem(name, "it can't be reached at "+n.GetAddress(), fix))
	}
	if slowness := condition.Slowness(n); slowness != "" {
		all = append(all, problem(name, slowness,
			"check its load and the network; if the nodes are this far apart, set their --heartbeat to at least four round trips"))
	}
	if wrongClock := condition.WrongClock(n); wrongClock != "" {
		all = append(all, problem(name, wrongClock,
			"synchronize it by NTP (timedatectl set-ntp true): signatures and certificates depend on the time"))
	}
	if n.GetDivergence() != "" {
		all = append(all, problem(name, n.GetDivergence(),
			"start all nodes, with the same release, so that a majority can decide which state is wrong. The wrong node "+
				"then exits: remove it, delete its directory and let it join again"))
	}
	if n.GetMissingContent() > 0 {
		all = append(all, problem(name, condition.MissingContent(n),
			"the node fetches content from the other nodes, so start those that are down. If no node has a copy, "+
				"upload the same objects and code again, or delete them; the node's log names them"))
	}
	return all
}

// statusFix returns the fix for the error of a request for the cluster's status.
func statusFix(err error) string {
	switch code := status.Code(err); {
	case apierr.CauseOf(err) == apierr.CauseOtherCluster:
		return otherClusterFix
	case code == codes.Unavailable, code == codes.DeadlineExceeded:
		return "start the nodes: a majority must run and reach each other. The node's /readyz names what it lacks"
	}
	return "use an access key of the cluster, with the permission postern:Status"
}

const otherClusterFix = "replace the node whose data is outdated; a cluster never accepts a node of its predecessor"

// nodeFix returns the fix for the reason why a node accepts no writes.
func nodeFix(cause apierr.Cause) string {
	switch cause {
	case apierr.CauseCannotCommit:
		return "check the disks of the other nodes, and that large packets from the leader reach them"
	case apierr.CauseOtherCluster:
		return otherClusterFix
	}
	return "check its disk: make room if it is full, and otherwise replace it"
}

// node checks whether a node answers and is trusted, and compares clocks.
func (c *Command) node(ctx context.Context, url string) (all []finding, usable bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	one := cli.Client{API: []string{url}, CAFile: c.CAFile}
	at, err := clockOf(ctx, &one)
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return []finding{
			problem("trust", fmt.Sprintf("%s has a certificate from a CA that is not trusted", url),
				"set AWS_CA_BUNDLE to the cluster's ca.pem, from the data directory of a node"),
		}, false
	case err != nil && !hangs(err) && slices.Equal(c.API, []string{local}):
		return []finding{good("cluster", "none runs at "+local+": `postern dev` starts one, AWS_ENDPOINT_URL names another"), ports(ctx)}, false
	case errors.Is(err, errNoAnswer):
		return []finding{
			problem("reach", fmt.Sprintf("%s: %v", url, err),
				"the node accepts connections, but hangs: resume or restart its process, or check the proxy in front of it"),
		}, false
	case err != nil:
		return []finding{
			problem("reach", fmt.Sprintf("%s: %v", url, err),
				"start the node, or correct AWS_ENDPOINT_URL or --api; a firewall must let its port through"),
		}, false
	}
	skew := time.Since(at).Round(time.Second)
	if skew.Abs() > tolerance {
		return []finding{
			problem("clock", fmt.Sprintf("this machine is %v from the clock of %s", skew, url),
				"synchronize both by NTP (timedatectl set-ntp true): signatures and certificates depend on the time"),
		}, true
	}
	return []finding{good("node", url+" answers, and has the same time")}, true
}

var errNoAnswer = errors.New("no answer")

// hangs reports whether a node neither answered nor refused the connection. Unlike a refusal, that does not show that
// no cluster runs.
func hangs(err error) bool {
	return errors.Is(err, errNoAnswer) || errors.Is(err, context.DeadlineExceeded) || os.IsTimeout(err)
}

// clockOf returns the time at a node.
func clockOf(ctx context.Context, client *cli.Client) (time.Time, error) {
	conn, err := client.Connect(ctx)
	if err != nil {
		return time.Time{}, err
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(deadline)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(client.API[0], "/")+"/readyz", nil)
	if err != nil {
		return time.Time{}, err
	}
	if err := req.Write(conn); err != nil {
		return time.Time{}, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), req)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return time.Time{}, errNoAnswer
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("no HTTP answer (https:// may be needed, or http://): %w", err)
	}
	defer resp.Body.Close()
	at, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return time.Time{}, fmt.Errorf("the response %s has no Date header: another program may be using this port", resp.Status)
	}
	return at, nil
}
