package role

import (
	"fmt"
	"path/filepath"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/file/durable"
)

// rootKeyFile is the file in the data directory that receives the root user's first access key.
const rootKeyFile = "root-credentials"

// saveRootKey writes a new access key of the root user to a private file. It prints the key only on a terminal, because any other
// output is a log that others can read.
func saveRootKey(g *cli.Globals, data, account, id, secret string) {
	file, err := filepath.Abs(filepath.Join(data, rootKeyFile))
	if err == nil {
		err = durable.WriteFile(durable.Host{}, file, clientenv.CredentialsFile(id, secret))
	}
	if err != nil {
		g.Complain(fmt.Errorf("save the root user's access key: %w; repair that, and start this node once with --new-root-key", err))
		return
	}
	isShown := cli.IsTerminal(g.Stdout)
	if g.Output == "json" {
		report := map[string]any{"account": account, "access_key_id": id, "credentials_file": file}
		if isShown {
			report["secret_access_key"] = secret
		}
		cli.JSON(g.Stdout, report)
		return
	}
	cli.Fprintf(g.Stdout, "The access key of the root user of account %s is in %s. Move that file to a safe place.\n", account, file)
	if isShown {
		cli.Fprintf(g.Stdout, "\nexport AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n\n", id, secret)
	}
}
