package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type certificatesCmd struct{ cli.Client }

func (certificatesCmd) Help() string {
	return `Asks every node, edge and DNS server for its certificates, and shows the file in which each is stored. Certificates
are renewed automatically on machines that have the CA's key. On other machines, renew them with ` + "`postern admin certificate`" + ` once a year. ADVICE says what to do about certificates that expire within two weeks. The row "operator" is the
--api-ca file (AWS_CA_BUNDLE), which this command uses to verify the cluster.

Examples:
  postern admin certificates
  postern admin certificates -o json | jq '.certificates[] | select(.advice)'`
}

func (c *certificatesCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	all, err := cli.Certificates(ctx, client, time.Now())
	if err != nil {
		return err
	}
	if c.CAFile != "" {
		chain, err := pki.LoadChain(c.CAFile)
		if err != nil {
			return fmt.Errorf("--api-ca: %w", err)
		}
		// Show only the CAs that the cluster uses, because the file may be a whole system bundle of
		// certificates.
		for _, ca := range chain {
			if !slices.ContainsFunc(all, func(h cli.Held) bool { return h.Kind == pki.KindCA && h.Name == ca.Subject.CommonName }) {
				continue
			}
			all = append(all, cli.DescribeCertificate("operator", "client", pki.Describe(pki.KindCA, c.CAFile, ca), time.Now()))
		}
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"certificates": all})
		return nil
	}
	cli.Table(g.Stdout, certificateRows(all))
	return nil
}

func certificateRows(all []cli.Held) [][]string {
	rows := [][]string{{"CERTIFICATE OF", "KIND", "EXPIRES", "ISSUER", "FILE", "ADVICE"}}
	for _, h := range all {
		if h.Unanswered != "" {
			h.Kind, h.Advice = "unknown", h.Unanswered
		}
		rows = append(rows, []string{h.Holder, h.Kind, h.Expires, h.Issuer, h.File, h.Advice})
	}
	return rows
}

type revokeCmd struct {
	cli.Client
	Role string `arg:"" enum:"edge,dns" help:"Role of the process: edge or dns."`
	ID   string `arg:"" help:"The --id of that process. For processes with --keys, the name of their group."`
}

func (revokeCmd) Help() string {
	return `Use this command when the machine or the key of an edge or DNS server was stolen. The cluster removes the process's
places, closes its connections, and rejects every certificate issued to it so far. A revoked edge denies all requests
once it learns of the revocation. Clients still trust the edge's serving certificate for up to 90 days; only ` + "`postern admin rotate-ca`" + ` ends that. To use the id again, issue another certificate.

Example:
  postern admin revoke edge edge7`
}

func (c *revokeCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.RevokeCertificate,
		&adminv1.RevokeCertificateRequest{Role: c.Role, Id: c.ID})
	if err != nil {
		return err
	}
	return g.Done("%s %s is shut out, and %s removed", c.Role, c.ID, cli.Counted(len(answer.GetPlaces()), "place"))
}
