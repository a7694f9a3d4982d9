package admin

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// Console is the command `postern console`.
type Console struct {
	cli.Client
	Open bool `help:"Also open the link in your browser."`
}

// Help is shown by `postern console --help`.
func (Console) Help() string {
	return `Prints a link to the cluster's web console. If the cluster authenticates callers, the link signs you in as the owner
of the access key that this command uses. The link works once, within a minute, and a newer link for the same key
replaces it. You stay signed in for 12 hours, or until the key is deactivated or expires.

Examples:
  postern console --open
  AWS_PROFILE=ci postern console --api https://postern.example.com:4780
  postern console -o json | jq -r .url`
}

type consoleJSON struct {
	URL     string `json:"url"`
	Expires string `json:"expires,omitempty"`
}

func (c *Console) Run(ctx context.Context, g *cli.Globals) error {
	link, err := c.link(ctx)
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, link)
	} else {
		cli.Fprintln(g.Stdout, link.URL)
	}
	if !c.Open {
		return nil
	}
	opener := append(openers[runtime.GOOS], link.URL)
	run := exec.CommandContext(ctx, opener[0], opener[1:]...)
	run.Stderr = g.Stderr
	if err := run.Run(); err != nil {
		return fmt.Errorf("--open: %s: %w", opener[0], err)
	}
	return nil
}

// openers open a URL in the browser of a desktop.
var openers = map[string][]string{"linux": {"xdg-open"}, "darwin": {"open"}, "windows": {"rundll32", "url.dll,FileProtocolHandler"}}

// link returns a sign-in link from the first node that issues one.
func (c *Console) link(ctx context.Context) (link consoleJSON, err error) {
	err = cli.Usagef("--api: must not be empty")
	for _, api := range c.API {
		one := cli.Client{API: []string{api}, CAFile: c.CAFile}
		var client adminv1.AdminClient
		var closeConn func()
		if client, closeConn, err = one.Admin(); err != nil {
			return link, err
		}
		var made *adminv1.CreateConsoleLinkResponse
		made, err = client.CreateConsoleLink(ctx, &adminv1.CreateConsoleLinkRequest{})
		closeConn()
		if status.Code(err) == codes.Unavailable {
			continue
		}
		if err != nil {
			return link, err
		}
		link.URL = strings.TrimSuffix(api, "/") + "/console/"
		if made.GetToken() != "" {
			link.URL += "sign-in?link=" + made.GetToken()
			link.Expires = cli.Timestamp(time.Unix(made.GetExpiresAt(), 0))
		}
		return link, nil
	}
	return link, err
}
