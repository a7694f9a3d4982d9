package vpc

import (
	"context"
	"fmt"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type whyCmd struct {
	cli.Client
	From          string   `arg:"" name:"client" help:"Id or Name tag of the client's VPC, or the id of a network interface."`
	Target        string   `arg:"" help:"Id, name or URL of an API, id of a VPC endpoint or network interface, or a private IP address."`
	Subnet        string   `help:"Subnet of the client; the VPC's first by default." placeholder:"ID"`
	SecurityGroup []string `help:"Security groups of the client, by id or name; the VPC's default group by default." placeholder:"GROUP"`
	Port          uint16   `default:"443" help:"TCP port, 443 by default." placeholder:"PORT"`
}

// Help is shown by `postern vpc why --help`.
func (whyCmd) Help() string {
	return `Prints the hops of a connection in order, up to the hop that blocks it: the route to the target, the peering
connection, the return route, network ACLs, and security group rules. The client is the one that postern vpc exec
would start, and need not exist yet. The exit code is 1 if no address of the target is reachable.

For an API, the command first resolves the API's default host name in the client's VPC. An endpoint's private DNS also
captures the names of public APIs, which the endpoint does not serve. In that case the command names the endpoint and
suggests a fix.

Examples:
  postern vpc why vpc-0123456789abcdef0 vpce-0f1e2d3c4b5a69788
  postern vpc why offices 10.7.1.10 --port 8443
  postern vpc why offices https://a1b2c3d4e5.execute-api.us-west-2.amazonaws.com/prod
  postern vpc why eni-0a1b2c3d4e5f60718 vpce-0f1e2d3c4b5a69788 -o json`
}

func (c *whyCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ExplainConnection, &adminv1.ExplainConnectionRequest{
		Client: c.From, Subnet: c.Subnet, SecurityGroups: c.SecurityGroup, Target: c.Target, Port: uint32(c.Port),
	})
	if err != nil {
		return err
	}
	reached := printAnswer(g, answer)
	if !reached {
		return cli.ExitCouldNot
	}
	return nil
}

func printAnswer(g *cli.Globals, answer *adminv1.ExplainConnectionResponse) (reached bool) {
	type hop struct {
		Kind    string `json:"kind"`
		Subject string `json:"subject"`
		Passes  bool   `json:"passes"`
		Ignored bool   `json:"ignored"`
		Detail  string `json:"detail"`
	}
	type path struct {
		Source  string `json:"source"`
		Address string `json:"address"`
		Reached bool   `json:"reached"`
		Hops    []hop  `json:"hops"`
	}
	list := []path{}
	for _, p := range answer.GetPaths() {
		reached = reached || p.GetReached()
		shown := path{p.GetSource(), p.GetAddress(), p.GetReached(), nil}
		for _, h := range p.GetHops() {
			shown.Hops = append(shown.Hops, hop{h.GetKind(), h.GetSubject(), h.GetPasses(), h.GetIgnored(), h.GetDetail()})
		}
		list = append(list, shown)
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, struct {
			Paths        []path   `json:"paths"`
			CapturedAPIs []string `json:"captured_apis,omitempty"`
		}{list, answer.GetCapturedApis()})
		return reached
	}
	for _, p := range list {
		result := "reached"
		if !p.Reached {
			result = "not reached"
		}
		cli.Fprintln(g.Stdout, fmt.Sprintf("%s → %s: %s", p.Source, p.Address, result))
		rows := [][]string{}
		for _, h := range p.Hops {
			verdict := "passes"
			switch {
			case !h.Passes:
				verdict = "STOPS"
			case h.Ignored:
				verdict = "ignored"
			}
			rows = append(rows, []string{"  " + verdict, h.Kind, h.Subject, h.Detail})
		}
		cli.Table(g.Stdout, rows)
	}
	if captured := answer.GetCapturedApis(); len(captured) > 0 {
		cli.Fprintln(g.Stdout,
			"The private DNS of the endpoint keeps clients in its VPC from calling these public APIs by their usual names: "+strings.Join(captured, ", "))
	}
	return reached
}
