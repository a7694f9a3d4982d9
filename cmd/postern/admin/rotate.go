package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

type rotateCACmd struct {
	Begin  rotateBeginCmd  `cmd:"" help:"Create a new CA, and trust it alongside the old CA."`
	Switch rotateSwitchCmd `cmd:"" help:"Start signing with the new CA. Fails while any process does not trust it yet."`
	Finish rotateFinishCmd `cmd:"" help:"Stop trusting the old CA. Fails while any process still has a certificate from it."`
}

func (rotateCACmd) Help() string {
	return `Replaces the cluster's CA in three steps, without interrupting requests. After each step, copy the files that it names
to the other machines. All processes read the files within 10 seconds. Processes that share a data directory need no
copies.

Example:
  postern admin rotate-ca begin --data /var/lib/postern     # on one node
  postern admin rotate-ca switch --data /var/lib/postern    # on each node, after the files were copied
  postern admin rotate-ca finish --data /var/lib/postern    # on each node, after edges elsewhere got new certificates`
}

// rotateFlags are the flags that all rotation steps share.
type rotateFlags struct {
	Data string `required:"" help:"Data directory of a control-plane node, which contains the CA's key. If the node has --keys, name that directory." placeholder:"DIR" type:"existingdir"`
}

type rotateBeginCmd struct{ rotateFlags }

func (rotateBeginCmd) Help() string {
	return "Clients of your APIs also need the new ca.pem. There is no hurry: the old CA keeps signing until the next step.\n\nExample:\n  postern admin rotate-ca begin --data /var/lib/postern"
}

func (c *rotateBeginCmd) Run(_ context.Context, g *cli.Globals) error {
	old, next, err := pki.AddCA(c.Data)
	if err != nil {
		return fmt.Errorf("--data %s: %w", c.Data, err)
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]string{"ca": old, "next": next})
		return nil
	}
	cli.Fprintf(g.Stdout, `%s is trusted beside %s. Copy from %s:
- ca.pem and pki/ca-next.key to the data directories of the other nodes
- ca.pem to edges and DNS servers on other machines (their --ca), and to clients
Then run on each node: postern admin rotate-ca switch --data DIR
`, next, old, c.Data)
	return nil
}

// checked contains the flags of the CA rotation steps that could disconnect a process. These steps first
// check that all processes are ready.
type checked struct {
	cli.Client
	rotateFlags
	Force bool `help:"Skip the check of the cluster. Processes that are not prepared lose their connections."`
}

// await waits until all processes of the cluster are ready for the next step of the CA rotation. It calls
// lacks with each process's certificates. lacks describes what that process is still missing, or returns an
// empty string.
func (c *checked) await(ctx context.Context, lacks func([]*syncv1.Certificate) string) error {
	if c.Force {
		return nil
	}
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	for began := time.Now(); ; {
		answer, err := client.ListCertificates(ctx, &adminv1.ListCertificatesRequest{})
		if err != nil {
			return err
		}
		var missing []string
		for _, h := range answer.GetHolders() {
			why := h.GetUnanswered()
			if why == "" {
				why = lacks(h.GetCertificates())
			}
			if why != "" {
				missing = append(missing, h.GetRole()+" "+h.GetId()+": "+why)
			}
		}
		if len(missing) == 0 {
			return nil
		}
		if time.Since(began) > rotatePatience {
			return fmt.Errorf(
				"some processes are not ready for this step. Repeat the command later, or use --force to disconnect them:\n- %s",
				strings.Join(missing, "\n- "))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

// rotatePatience is how long a rotation step waits for all processes to be ready. It exceeds the time that
// processes need to notice new certificate files, and that edges need to get their certificates.
const rotatePatience = 25 * time.Second

type rotateSwitchCmd struct{ checked }

func (rotateSwitchCmd) Help() string {
	return "Run it on each node, or once for nodes that share a data directory.\n\nExample:\n  postern admin rotate-ca switch --data /var/lib/postern"
}

func (c *rotateSwitchCmd) Run(ctx context.Context, g *cli.Globals) error {
	next, err := pki.Next(c.Data)
	if err != nil {
		return fmt.Errorf("--data %s: %w", c.Data, err)
	}
	if next == "" {
		return fmt.Errorf("--data %s: has no pki/ca-next.key. `postern admin rotate-ca begin` creates it on one node; copy it from there. If this node has switched, go on with the next", c.Data)
	}
	err = c.await(ctx, func(list []*syncv1.Certificate) string {
		if slices.ContainsFunc(
			list,
			func(held *syncv1.Certificate) bool { return held.GetKind() == pki.KindCA && held.GetSubject() == next },
		) {
			return ""
		}
		return "does not trust " + next + " yet: copy ca.pem to it"
	})
	if err != nil {
		return err
	}
	if err := pki.UseNextCA(c.Data); err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]string{"ca": next})
		return nil
	}
	cli.Fprintf(g.Stdout, `%s signs. When all nodes have switched, replace the certificates of edges and DNS servers on other machines:
  postern admin certificate edge ID --data %s --out DIR
Then run on each node: postern admin rotate-ca finish --data DIR
`, next, c.Data)
	return nil
}

type rotateFinishCmd struct{ checked }

func (rotateFinishCmd) Help() string {
	return "Afterwards ca.pem contains only the new CA. Distribute it to clients and other machines, which accept certificates of\nthe old CA until they have this file.\n\nExample:\n  postern admin rotate-ca finish --data /var/lib/postern"
}

func (c *rotateFinishCmd) Run(ctx context.Context, g *cli.Globals) error {
	ca, err := pki.LoadCA(c.Data)
	if err != nil {
		return fmt.Errorf("--data %s: %w", c.Data, err)
	}
	if next, err := pki.Next(c.Data); err != nil || next != "" {
		return fmt.Errorf("--data %s: this node has not switched to %s yet: run `postern admin rotate-ca switch` first", c.Data, next)
	}
	name := ca.Names()[0]
	err = c.await(ctx, func(list []*syncv1.Certificate) string {
		for _, held := range list {
			if held.GetKind() != pki.KindCA && held.GetIssuer() != name {
				return held.GetFile() + " is from " + held.GetIssuer()
			}
		}
		return ""
	})
	if err != nil {
		return err
	}
	if err := pki.DropOldCAs(c.Data); err != nil {
		return err
	}
	return g.Done("%s alone is trusted. Copy ca.pem from %s to edges and DNS servers on other machines, and to clients", name, c.Data)
}
