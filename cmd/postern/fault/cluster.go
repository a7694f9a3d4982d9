package fault

import (
	"net"
	"net/netip"
	"net/url"
	"slices"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// cluster contains the flags that select the cluster for a fault command. A cluster that `postern cluster
// up` started has a supervisor process and supports all faults. Any other cluster supports only DNS and
// endpoint faults, which its control plane stores.
type cluster struct {
	cli.Processes
	API    []string `name:"api" env:"POSTERN_API,AWS_ENDPOINT_URL" help:"URL of the AWS-compatible API of a cluster that postern cluster has not started. By default that of postern dev, http://127.0.0.1:4780, unless the cluster in --dir runs." placeholder:"URL"`
	CAFile string   `name:"api-ca" env:"POSTERN_API_CA,AWS_CA_BUNDLE" help:"CA certificate for an https URL: ca.pem in a node's data directory. By default the system's CAs are trusted." placeholder:"FILE"`
}

// supervisor returns a client of the supervisor process that runs a cluster from `postern cluster up`.
// supervised is true if the user selected such a cluster: by giving --dir, by leaving --api unset, or by
// pointing --api at the cluster. If that cluster is not running, err suggests a fix.
func (c *cluster) supervisor() (client *processes.Client, supervised bool, err error) {
	client, err = processes.Find(c.Dir)
	return client, c.Dir != "" || err == nil && c.isAt(client.State), err
}

// isAt reports whether --api is unset or refers to the given local cluster.
func (c *cluster) isAt(state *processes.State) bool {
	addresses := []string{state.Addresses.API}
	for _, m := range state.Members {
		addresses = append(addresses, m.API)
	}
	return len(c.API) == 0 || slices.ContainsFunc(c.API, func(text string) bool {
		u, err := url.Parse(text)
		if err != nil {
			return false
		}
		ip, _ := netip.ParseAddr(u.Hostname())
		return (ip.IsLoopback() || u.Hostname() == "localhost") && slices.ContainsFunc(addresses, func(address string) bool {
			_, port, err := net.SplitHostPort(address)
			return err == nil && port == u.Port()
		})
	})
}

// control returns a client of the control plane, and a function that closes it.
func (c *cluster) control() (adminv1.AdminClient, func(), error) {
	client := cli.Client{API: c.API, CAFile: c.CAFile}
	if len(client.API) == 0 {
		client.API = []string{"http://127.0.0.1:4780"}
	}
	return client.Admin()
}
