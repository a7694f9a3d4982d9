package admin

import (
	"context"
	"fmt"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/pki"
)

type certificateCmd struct {
	Role string `arg:"" enum:"edge,dns" help:"Role of the process: edge or dns."`
	ID   string `arg:"" help:"The --id of that process."`
	Data string `required:"" help:"Data directory of a control-plane node, which contains the CA's key. If the node has --keys, name that directory." placeholder:"DIR"`
	Out  string `required:"" help:"Directory to write the certificate, its key and ca.pem to." placeholder:"DIR"`
}

func (certificateCmd) Help() string {
	return `Issues the certificate of an edge or DNS server that runs on a different machine from the control plane. Run the
command on a control-plane node, and copy the output directory to the other machine. The certificate is valid for a
year. To renew it, issue and copy it again: a running process reads the new files within a minute.

Example:
  postern admin certificate edge edge7 --data /var/lib/postern --out edge7`
}

func (c *certificateCmd) Run(_ context.Context, g *cli.Globals) error {
	ca, err := pki.LoadCA(c.Data)
	if err != nil {
		return fmt.Errorf("--data %s: %w", c.Data, err)
	}
	identity, err := ca.Export(c.Out, pki.Role(c.Role), c.ID)
	if err != nil {
		return err
	}
	cert, key, caFile := identity.Files()
	expires := cli.Timestamp(identity.Expires())
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"cert": cert, "key": key, "ca": caFile, "expires": expires})
		return nil
	}
	cli.Fprintf(g.Stdout, "Valid until %s. Start the process with:\n\n  postern %s --id %s --cert %s --key %s --ca %s …\n", expires, c.Role, c.ID, cert, key, caFile)
	return nil
}
