// Package role contains the commands that run parts of a cluster: a node, an edge or a DNS server as its
// own process, and dev, which runs all of them in one process.
package role

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/lockfile"
	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/pki"
)

// flags are common to the roles that run as processes of their own.
type flags struct {
	ID       string `required:"" help:"Unique name of this process in the cluster. It must stay the same after a restart." placeholder:"NAME"`
	Data     string `help:"Data directory, required unless the process is ephemeral. Processes on one machine can share it: each uses its own subdirectory, and all use the CA in it." placeholder:"DIR"`
	Keys     string `help:"Directory with the keys of this role, from postern admin keys create. It may be read-only." placeholder:"DIR"`
	Admin    string `name:"listen-admin" default:"127.0.0.1:0" help:"Admin listener, with /livez, /readyz, /metrics and, for callers on this machine only, /debug/pprof/. Port 0 picks a free port, which the first log line names."`
	CertFile string `name:"cert" help:"TLS certificate of this process. By default the CA in the data directory issues one. For other machines, see postern admin certificate." placeholder:"FILE"`
	KeyFile  string `name:"key" help:"Private key of --cert." placeholder:"FILE"`
	Secret   string `name:"faults" hidden:"" help:"Accept faults from the supervisor that knows the secret in this file." placeholder:"FILE"`
	CAFile   string `name:"ca" help:"Certificate of the cluster's CA, given together with --cert and --key." placeholder:"FILE"`
	supervisedFlags

	// requests is the request feed of an edge. It is nil for other roles.
	requests http.Handler
	// serving reports the health of an edge. It is nil for other roles.
	serving http.Handler
}

// Validate is called by kong.
func (f *flags) Validate() error {
	given := 0
	for _, name := range []string{f.CertFile, f.KeyFile, f.CAFile} {
		if name != "" {
			given++
		}
	}
	if given != 0 && f.Keys != "" {
		return fmt.Errorf("--keys replaces --cert, --key and --ca: give only one of the two forms")
	}
	if given != 0 && given != 3 {
		return fmt.Errorf("--cert, --key and --ca must be given together")
	}
	return nil
}

// faults returns the fault set of this process, and a network that applies it. Without --faults there is no
// fault set, and the network is the host's.
func (f *flags) faults() (*fault.Set, netx.Network) {
	if f.Secret == "" {
		return nil, netx.Host()
	}
	set := fault.NewSet(f.ID)
	return set, fault.Network(netx.Host(), set)
}

// sharedDir returns the data directory if all processes of the cluster have it, as those of a supervisor do. Otherwise it returns "".
func (f *flags) sharedDir() string {
	if f.Secret == "" {
		return ""
	}
	return f.Data
}

// faultsHandler returns the HTTP handler through which the supervisor process of `postern cluster up`
// injects and clears faults in this process. It returns nil if there is no fault set.
func (f *flags) faultsHandler(set *fault.Set) (http.Handler, error) {
	if set == nil {
		return nil, nil
	}
	secret, err := textfile.ReadRaw(f.Secret)
	if err != nil {
		return nil, fmt.Errorf("--faults: %w", err)
	}
	return set.Handler(strings.TrimSpace(string(secret))), nil
}

// checkNodes returns an error if none of a flag's addresses can belong to a node, because the process would
// then retry forever.
func checkNodes(flag string, addresses []string) error {
	for _, address := range addresses {
		if _, port, err := net.SplitHostPort(address); err == nil && port != "" {
			return nil
		}
	}
	if len(addresses) == 0 {
		return nil
	}
	return fmt.Errorf("%s %q: must be HOST:PORT, the --listen-grpc of a node, without a scheme", flag, addresses[0])
}

// loadCA returns the CA in --keys, or else the CA in the data directory, which it creates if necessary.
func (f *flags) loadCA() (*pki.CA, error) {
	if f.Keys != "" {
		return pki.LoadNodeCA(f.Keys, f.Data)
	}
	return pki.LoadOrCreateCA(f.Data)
}

// identity loads the role's certificate, or issues one from the CA in the data directory. An issued
// certificate is valid for hosts and for loopback.
func (f *flags) identity(role pki.Role, hosts ...string) (*pki.Identity, error) {
	if f.CertFile != "" {
		return pki.LoadIdentity(f.CertFile, f.KeyFile, f.CAFile)
	}
	if f.Keys != "" && role != pki.RoleServer {
		return pki.LoadGroupIdentity(f.Keys, role, f.ID)
	}
	ca, err := f.loadCA()
	if err != nil {
		return nil, err
	}
	return ca.Identity(role, f.ID, hosts...)
}

// folder creates and locks the role's own directory.
func (f *flags) folder(parts ...string) (dir string, unlock func() error, err error) {
	dir = filepath.Join(append([]string{f.Data}, parts...)...)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", nil, fmt.Errorf("create data directory: %w", err)
	}
	unlock, err = lockfile.Lock(filepath.Join(dir, "lock"))
	if err != nil {
		return "", nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	return dir, unlock, nil
}
