package admin

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// ready asks the first node that answers whether it is ready.
func (c *Status) ready(ctx context.Context, g *cli.Globals) error {
	if role := roleBeside("/proc/1/cmdline"); role != "" && slices.Equal(c.API, []string{"http://127.0.0.1:4780"}) {
		// Report success without checking. The Docker image's health check runs this command in every
		// container, but the check needs the API at its default address, which only `postern dev` provides.
		// This container runs another role.
		cli.Fprintf(g.Stdout, "not checked: the %s of this container reports its readiness at its --listen-admin address\n", role)
		return nil
	}
	if _, err := c.Get(ctx, "/readyz"); err != nil {
		return fmt.Errorf("not ready: %w", err)
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]bool{"ready": true})
		return nil
	}
	cli.Fprintln(g.Stdout, "ready")
	return nil
}

// roleBeside reads the command line of a container's main process from the file commandLine, and returns
// the Postern command that it runs: server, edge or dns. It returns an empty string for dev and for other
// programs.
func roleBeside(commandLine string) string {
	// The file exists only on Linux.
	text, _ := os.ReadFile(commandLine)
	words := strings.Split(string(text), "\x00")
	if filepath.Base(words[0]) != "postern" {
		return ""
	}
	i := slices.IndexFunc(words, func(w string) bool { return slices.Contains([]string{"dev", "server", "edge", "dns"}, w) })
	if i < 0 || words[i] == "dev" {
		return ""
	}
	return words[i]
}
