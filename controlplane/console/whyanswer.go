package console

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/display/dnswords"
	"github.com/posternhq/postern/internal/display/wording"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// noAnswer is the diagnosis of a call that got no response. It says whether the target's name resolves for
// the client, and whether a connection reaches the target.
type noAnswer struct {
	Clients []option
	// These fields hold the user's query. Name is a URL, a host name, an address, or the ID of an endpoint,
	// interface or API.
	From, Name, Method, Subnet, Group string

	// Host is the host name contained in Name.
	Host        string
	Places      []place
	NameProblem string
	Unreached   map[string]string
	// Causes lists the parts of the configuration that keep the name from resolving.
	Causes []string

	// Target is the address that the name resolved to, if the connection was traced to that address.
	Target      string
	Verdict     adminv1.Verdict
	Summary     string
	Paths       []*adminv1.ConnectionPath
	Captured    []string
	PathProblem string
}

// place holds the answers of a name server or of a resolver's cache.
type place struct {
	*dnsv1.PlaceAnswer
	Outcomes []answered
	Changes  string
}

type answered struct {
	// Asked lists the name servers that gave this answer, if the name servers disagree.
	Asked  string
	Result string
	OK     bool
	From   []string
}

const (
	fromInternet   = "internet"
	fromEverywhere = "everywhere"
)

// explainNoAnswer fills in the section about calls that got no answer.
func (v *visit) explainNoAnswer(n *noAnswer) error {
	in := v.r.URL.Query()
	n.From = in.Get("from")
	n.Name = strings.TrimSpace(in.Get("name"))
	n.Method = strings.ToUpper(strings.TrimSpace(in.Get("method")))
	n.Subnet = strings.TrimSpace(in.Get("subnet"))
	n.Group = strings.TrimSpace(in.Get("group"))
	vpcs, err := v.ec2.DescribeVpcs(v.ctx, &ec2v1.DescribeVpcsRequest{})
	if err = v.without(err); err != nil {
		return err
	}
	for _, one := range vpcs.GetVpcs() {
		label := vpc{Vpc: one, Name: nameTag(one.GetTags())}.Label()
		n.Clients = append(n.Clients, option{Value: one.GetVpcId(), Label: label, Chosen: one.GetVpcId() == n.From})
	}
	n.Clients = append(n.Clients, option{fromInternet, "The internet (outside all VPCs)", n.From == fromInternet},
		option{fromEverywhere, "All name servers and resolvers", n.From == fromEverywhere})
	if n.Name == "" {
		return nil
	}
	addresses := v.resolve(n)
	if n.From != fromInternet && n.From != fromEverywhere {
		v.connect(n, addresses)
	}
	return nil
}

// resolve records the DNS answers that the client gets for the name, and returns the addresses in them.
func (v *visit) resolve(n *noAnswer) (addresses []string) {
	n.Host = n.Name
	if u, err := url.Parse(n.Name); err == nil && u.Host != "" {
		n.Host = u.Hostname()
	}
	if len(n.Host) == 10 && strings.Trim(n.Host, "abcdefghijklmnopqrstuvwxyz0123456789") == "" {
		// The user entered the ID of an API.
		n.Host += "." + partition.APIDomain(v.User.Region)
	}
	if _, err := netip.ParseAddr(n.Host); err == nil || !strings.Contains(n.Host, ".") {
		// The target is an address or an ID, so there is no name to resolve.
		n.Host = ""
		return nil
	}
	at := map[string]string{fromInternet: "public", fromEverywhere: ""}
	where, ok := at[n.From]
	if !ok {
		where = n.From
	}
	answer, err := v.admin.ExplainName(v.ctx, &adminv1.ExplainNameRequest{Question: &dnsv1.Question{Name: n.Host, Place: where}})
	if err != nil {
		n.NameProblem = apierr.FromGRPC(err).Message
		return nil
	}
	n.Unreached = answer.GetUnreached()
	n.Causes = answer.GetCauses()
	for _, server := range answer.GetServers() {
		e := server.GetExplanation()
		for _, p := range e.GetPlaces() {
			one := place{PlaceAnswer: p, Changes: dnswords.Change(e, p)}
			for _, o := range p.GetOutcomes() {
				a := answered{
					// The page shows the queried name above the answers.
					Result: strings.TrimPrefix(dnswords.Result(o.GetResult()), n.Host+". "),
					OK:     len(o.GetResult().GetRecords()) > 0 && o.GetResult().GetRcode() == "NOERROR",
				}
				if len(p.GetOutcomes()) > 1 {
					a.Asked = strings.Join(o.GetAsked(), ", ")
				}
				for _, link := range o.GetLinks() {
					a.From = append(a.From, dnswords.Link(e, p, o, link)...)
				}
				for _, record := range o.GetResult().GetRecords() {
					if fields := strings.Fields(record); len(fields) == 5 && fields[3] == "A" {
						addresses = append(addresses, fields[4])
					}
				}
				one.Outcomes = append(one.Outcomes, a)
			}
			n.Places = append(n.Places, one)
		}
	}
	return addresses
}

// connect follows a connection from the client to the target, or to the first address of its name.
func (v *visit) connect(n *noAnswer, addresses []string) {
	request := &adminv1.ExplainConnectionRequest{Client: n.From, Subnet: n.Subnet, Target: n.Name, Method: n.Method}
	if n.Group != "" {
		request.SecurityGroups = strings.FieldsFunc(n.Group, func(r rune) bool { return r == ',' || r == ' ' })
	}
	answer, err := v.admin.ExplainConnection(v.ctx, request)
	// The name does not belong to an API, so trace the connection to its first address.
	if err != nil && len(addresses) > 0 {
		request.Target = addresses[0]
		request.Method = ""
		n.Target = addresses[0]
		answer, err = v.admin.ExplainConnection(v.ctx, request)
	}
	if err != nil {
		n.PathProblem = apierr.FromGRPC(err).Message
		return
	}
	n.Verdict = answer.GetVerdict()
	n.Summary = answer.GetSummary()
	n.Paths = answer.GetPaths()
	n.Captured = answer.GetCapturedApis()
}

// Class returns the CSS class of the verdict.
func (n noAnswer) Class() string {
	switch n.Verdict {
	case adminv1.Verdict_VERDICT_REACHED:
		return "good"
	case adminv1.Verdict_VERDICT_STOPPED:
		return "bad"
	default:
		return "warn"
	}
}

// Partial reports whether a path contains a hop that stops only some connections.
func (noAnswer) Partial(path *adminv1.ConnectionPath) bool {
	return slices.ContainsFunc(path.GetHops(), (*adminv1.Hop).GetPartial)
}

// Unchecked reports whether a path contains a hop whose result is unknown.
func (noAnswer) Unchecked(path *adminv1.ConnectionPath) bool {
	return slices.ContainsFunc(path.GetHops(), (*adminv1.Hop).GetUnchecked)
}

// Commands returns the CLI commands that show the same information.
func (n noAnswer) Commands() string {
	var lines []string
	if n.Host != "" {
		line := "postern dns explain " + wording.ShellWord(n.Host)
		switch n.From {
		case fromInternet:
			line += " --at public"
		case fromEverywhere:
		default:
			line += " --at " + wording.ShellWord(n.From)
		}
		lines = append(lines, line)
	}
	if n.From != fromInternet && n.From != fromEverywhere {
		line := "postern vpc why " + wording.ShellWord(n.From) + " " + wording.ShellWord(cmp.Or(n.Target, n.Name))
		if n.Method != "" && n.Target == "" {
			line += " --method " + wording.ShellWord(n.Method)
		}
		if n.Subnet != "" {
			line += " --subnet " + wording.ShellWord(n.Subnet)
		}
		if n.Group != "" {
			line += " --security-group " + wording.ShellWord(n.Group)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}
