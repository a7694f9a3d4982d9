package vpc

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type listCmd struct {
	cli.Client
	VPC string `arg:"" optional:"" help:"Id or Name tag of a VPC. By default all VPCs are listed."`
}

// Help is shown by `postern vpc list --help`.
func (listCmd) Help() string {
	return `A server is a program that was started with postern vpc exec --name, or that listens at an instance.

Examples:
  postern vpc list
  postern vpc list vpc-0123456789abcdef0 -o json`
}

func (c *listCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ListServers, &adminv1.ListServersRequest{Vpc: c.VPC})
	if err != nil {
		return err
	}
	servers := answer.GetServers()
	slices.SortStableFunc(servers, func(a, b *statev1.Server) int { return strings.Compare(a.GetName(), b.GetName()) })
	type shown struct {
		Name               string   `json:"name"`
		VPC                string   `json:"vpc"`
		Address            string   `json:"address"`
		Ports              []uint32 `json:"ports"`
		NetworkInterfaceID string   `json:"network_interface_id"`
	}
	list, rows := []shown{}, [][]string{{"NAME", "VPC", "ADDRESS", "PORTS"}}
	for _, s := range servers {
		ports, text := []uint32{}, []string{}
		for _, p := range s.GetPorts() {
			ports, text = append(ports, p.GetPort()), append(text, strconv.Itoa(int(p.GetPort())))
		}
		list = append(list, shown{s.GetName(), s.GetVpcId(), s.GetAddress(), ports, s.GetNetworkInterfaceId()})
		rows = append(rows, []string{cmp.Or(s.GetName(), s.GetInstanceId()), s.GetVpcId(), s.GetAddress(), strings.Join(text, " ")})
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"servers": list})
		return nil
	}
	if len(list) == 0 {
		cli.Fprintln(g.Stdout, "no servers; start one with: postern vpc exec --name NAME VPC -- PROGRAM")
		return nil
	}
	cli.Table(g.Stdout, rows)
	return nil
}
