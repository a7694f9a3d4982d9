package admin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/pki"
)

// defaultGroup is the name of the group credentials of a new cluster.
const defaultGroup = "shared"

// derivedBundles lists the bundles that are created from the node's bundle.
var derivedBundles = []string{"edge", "dns", "client"}

type keysCmd struct {
	Create keysCreateCmd `cmd:"" help:"Create the keys of nodes, edges, DNS servers and the first client."`
	Renew  keysRenewCmd  `cmd:"" help:"Issue new credentials for edges and DNS servers."`
}

// keyStore stores the bundles of a cluster under the names node, edge, dns and client.
type keyStore interface {
	// location returns where a bundle is stored, for messages.
	location(name string) string
	// read returns nil if the bundle does not exist.
	read(ctx context.Context, name string) (pki.Bundle, error)
	// create stores a whole bundle or nothing, and fails if the bundle exists.
	create(ctx context.Context, name string, bundle pki.Bundle) error
	// update replaces the given files of an existing bundle.
	update(ctx context.Context, name string, files pki.Bundle) error
}

type keyStoreFlags struct {
	Out     string `help:"Directory for the subdirectories node, edge, dns and client." placeholder:"DIR"`
	Secrets string `name:"kubernetes-secrets" help:"Use the Secrets PREFIX-node, PREFIX-edge, PREFIX-dns and PREFIX-client in the namespace of this pod, in place of --out." placeholder:"PREFIX"`
}

func (f *keyStoreFlags) open() (keyStore, error) {
	if (f.Out == "") == (f.Secrets == "") {
		return nil, cli.Usagef("give either --out or --kubernetes-secrets")
	}
	if f.Out != "" {
		return keyDirectory(f.Out), nil
	}
	return openSecrets(serviceAccountDir, f.Secrets)
}

type keysCreateCmd struct {
	keyStoreFlags
	From string `help:"Data directory of a node. Use the keys of its cluster, and create no access key." placeholder:"DIR" type:"existingdir"`
}

func (keysCreateCmd) Help() string {
	return `Pass the directories node, edge and dns to --keys of postern server, edge and dns. Any number of processes can share
each directory, and only node contains the CA's private key. The directory client contains ca.pem and the first access
key. The command keeps the keys that already exist, and prints no secret.

Example:
  postern admin keys create --out keys`
}

func (c *keysCreateCmd) Run(ctx context.Context, g *cli.Globals) error {
	store, err := c.open()
	if err != nil {
		return err
	}
	created, err := c.createMissing(ctx, store)
	if err != nil {
		return err
	}
	if len(created) == 0 {
		return g.Done("all keys exist already")
	}
	return g.Done("created %s", strings.Join(created, ", "))
}

// createMissing returns the locations of the bundles that it has created. It stores the node's bundle first, so that
// a second run can complete an interrupted run.
func (c *keysCreateCmd) createMissing(ctx context.Context, store keyStore) (created []string, err error) {
	node, err := store.read(ctx, "node")
	if err != nil {
		return nil, err
	}
	var missing []string
	for _, name := range derivedBundles {
		bundle, err := store.read(ctx, name)
		switch {
		case err != nil:
			return nil, err
		case bundle == nil:
			missing = append(missing, name)
		case node == nil:
			return nil, fmt.Errorf("%s exists without %s: restore the node's keys, or delete all keys to start a new cluster",
				store.location(name), store.location("node"))
		}
	}
	wanted, err := c.nodeBundle()
	if err != nil {
		return nil, err
	}
	if node == nil {
		node = wanted
		if err := store.create(ctx, "node", node); err != nil {
			return nil, err
		}
		created = append(created, store.location("node"))
	}
	if c.From != "" && !bytes.Equal(node[pki.CAName], wanted[pki.CAName]) {
		return nil, fmt.Errorf("%s has another CA than --from %s: choose another destination", store.location("node"), c.From)
	}
	for _, name := range missing {
		bundle, err := deriveBundle(node, name, defaultGroup)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", store.location("node"), err)
		}
		if err := store.create(ctx, name, bundle); err != nil {
			return nil, err
		}
		created = append(created, store.location(name))
	}
	return created, nil
}

func (c *keysCreateCmd) nodeBundle() (pki.Bundle, error) {
	if c.From != "" {
		return pki.NodeBundleFrom(c.From)
	}
	node, err := pki.NewNodeBundle()
	if err != nil {
		return nil, err
	}
	node[pki.AccessKeyIDName] = []byte("AKIA" + rand.Text()[:16])
	node[pki.SecretAccessKeyName] = []byte(rand.Text()[:20] + rand.Text()[:20])
	return node, nil
}

func deriveBundle(node pki.Bundle, name, group string) (pki.Bundle, error) {
	if name != "client" {
		return node.IssueGroup(pki.Role(name), group)
	}
	client := pki.Bundle{pki.CAName: node[pki.CAName]}
	if id := node[pki.AccessKeyIDName]; id != nil {
		secret := node[pki.SecretAccessKeyName]
		client[pki.AccessKeyIDName] = id
		client[pki.SecretAccessKeyName] = secret
		client["credentials"] = clientenv.CredentialsFile(string(id), string(secret))
	}
	return client, nil
}

type keysRenewCmd struct {
	keyStoreFlags
	Group string `help:"New name of the groups, so that you can revoke the old name after all processes have restarted." placeholder:"NAME"`
}

func (keysRenewCmd) Help() string {
	return `Replaces the credentials in edge and dns with new ones that are valid for a year, and copies the node's ca.pem to edge,
dns and client. Running processes read the new files within a minute. The old credentials stay valid until they
expire or you revoke them.

Example:
  postern admin keys renew --out keys`
}

func (c *keysRenewCmd) Run(ctx context.Context, g *cli.Globals) error {
	store, err := c.open()
	if err != nil {
		return err
	}
	if err := c.renew(ctx, store); err != nil {
		return err
	}
	return g.Done("renewed %s and %s", store.location("edge"), store.location("dns"))
}

func (c *keysRenewCmd) renew(ctx context.Context, store keyStore) error {
	bundles := map[string]pki.Bundle{}
	for _, name := range append([]string{"node"}, derivedBundles...) {
		bundle, err := store.read(ctx, name)
		if err != nil {
			return err
		}
		if bundle == nil {
			return fmt.Errorf("%s does not exist: renew the keys where `postern admin keys create` wrote them", store.location(name))
		}
		bundles[name] = bundle
	}
	for _, name := range []string{"edge", "dns"} {
		renewed, err := bundles["node"].IssueGroup(pki.Role(name), cmp.Or(c.Group, bundles[name].Group(), defaultGroup))
		if err != nil {
			return err
		}
		if err := store.update(ctx, name, renewed); err != nil {
			return err
		}
	}
	return store.update(ctx, "client", pki.Bundle{pki.CAName: bundles["node"][pki.CAName]})
}
