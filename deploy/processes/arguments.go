package processes

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/fault"
)

// binaryPath returns the path of the binary that a member runs. `go run` deletes its binary, but Linux keeps it
// accessible through this process.
func (s *Supervisor) binaryPath(m *Member) string {
	const own = "/proc/self/exe"
	if _, err := os.Stat(m.Binary); errors.Is(err, fs.ErrNotExist) && m.Binary == s.ownBinary {
		if _, err := os.Stat(own); err == nil {
			return own
		}
	}
	return m.Binary
}

// commandArguments returns the command line of a member; s.mu is held.
func (s *Supervisor) commandArguments(m *Member) []string {
	var peers, servers []string
	for _, n := range s.state.Members {
		if n.Role != fault.Node {
			continue
		}
		if n.Joined {
			peers = append(peers, n.Name+"="+n.GRPC)
		}
		if n.Name != m.Name || len(s.state.Addresses.GRPC) == 1 {
			servers = append(servers, n.GRPC)
		}
	}
	base := filepath.Join(m.identityDir(s.cfg.Dir), string(pkiRole(m.Role))+"-"+m.Name)
	common := []string{"--id", m.Name, "--data", m.dataDir(s.cfg.Dir), "--listen-admin", m.Admin,
		"--log-level", "info", "--supervised", "--faults", s.path(secretName),
		"--cert", base + ".pem", "--key", base + ".key", "--ca", filepath.Join(m.identityDir(s.cfg.Dir), "ca.pem")}
	switch m.Role {
	case fault.Node:
		args := append([]string{"server"}, append(common, "--listen-api", m.API, "--listen-grpc", m.GRPC, "--auth", "none")...)
		if s.state.OtherServices != "" {
			args = append(args, "--other-services", s.state.OtherServices)
		}
		if s.state.ElectionTimeout > 0 {
			args = append(args, "--heartbeat", s.state.ElectionTimeout.String())
		}
		if m.Joined {
			return append(args, "--peers", strings.Join(peers, ","))
		}
		return append(args, "--join", strings.Join(servers, ","))
	case fault.Edge:
		args := append([]string{"edge"}, append(common, "--servers", strings.Join(servers, ","),
			"--edge-port", strconv.Itoa(s.state.Addresses.EdgePort), "--listen-public", m.Public+","+s.state.Addresses.Public)...)
		if len(m.AZs) > 0 {
			args = append(args, "--az", strings.Join(m.AZs, ","))
		}
		if m.MaxStaleness > 0 {
			args = append(args, "--max-staleness", m.MaxStaleness.String())
		}
		return args
	default:
		args := append([]string{"dns"}, append(common, "--servers", strings.Join(servers, ","),
			"--listen-dns", s.state.bindAddress(m.DNS), "--authority-port", strconv.Itoa(m.Authorities))...)
		return append(args, s.state.DNSArgs...)
	}
}

// identityDir returns the directory with a member's certificate. Each member has its own files, so that a
// fault can give one member a bad certificate.
func (m *Member) identityDir(dir string) string {
	return filepath.Join(dir, dataName, "identities", m.Name)
}

// dataDir returns the data directory of a member. All members share one, except that DNS servers after the
// first get their own, because a data directory holds only one DNS server.
func (m *Member) dataDir(dir string) string {
	if m.Role == fault.DNSServer && m.Name != "dns1" {
		return filepath.Join(dir, dataName, m.Name)
	}
	return filepath.Join(dir, dataName)
}

// ownDir returns the directory in which a member stores its own files, for the cluster in dir.
func (m *Member) ownDir(dir string) string {
	switch m.Role {
	case fault.Node:
		return filepath.Join(m.dataDir(dir), "nodes", m.Name)
	case fault.Edge:
		return filepath.Join(m.dataDir(dir), "edges", m.Name)
	}
	return filepath.Join(m.dataDir(dir), "dns")
}
