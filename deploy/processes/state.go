package processes

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
)

// stateFormat is the format of the state file. A supervisor refuses a newer one.
const stateFormat = 1

const stateName = "cluster.json"

// State is the content of cluster.json, from which commands find a cluster, and a later
// start its layout, ports and data.
type State struct {
	Format int `json:"format"`
	// PID is the supervisor. It and Control are missing while none runs.
	PID       int             `json:"pid,omitempty"`
	Control   *Control        `json:"control,omitempty"`
	Addresses setup.Addresses `json:"addresses"`
	// Bound maps the addresses by which clients on this machine reach what listens on all
	// addresses to those that it has bound, such as 0.0.0.0:4780.
	Bound   map[string]string `json:"bound,omitempty"`
	Members []Member          `json:"members"`
	// Made counts the members of each role that there ever were, because a name is never
	// used again: the cluster may still wait for its former owner.
	Made map[fault.Role]int `json:"made"`
	AZs  []string           `json:"azs,omitempty"`
	// DNSArgs are further arguments of the DNS servers.
	DNSArgs []string `json:"dns_args,omitempty"`
	// OtherServices is --other-services of the nodes.
	OtherServices string `json:"other_services,omitempty"`
}

// Control is how commands reach the supervisor.
type Control struct {
	Address string `json:"address"`
	Secret  string `json:"secret"`
}

// Member is a process of the cluster, running or not.
type Member struct {
	Name string     `json:"name"`
	Role fault.Role `json:"role"`
	AZs  []string   `json:"azs,omitempty"`
	// PID is the process, 0 if it has ended.
	PID    int    `json:"pid,omitempty"`
	Binary string `json:"binary"`
	Admin  string `json:"admin"`
	// API and GRPC are set for nodes. Public is that of one edge alone, besides the address that
	// all share. DNS and Authorities are set for DNS servers; the latter is the first of four
	// consecutive ports.
	API         string `json:"api,omitempty"`
	GRPC        string `json:"grpc,omitempty"`
	Public      string `json:"public,omitempty"`
	DNS         string `json:"dns,omitempty"`
	Authorities int    `json:"authorities,omitempty"`
	// MaxStaleness is the staleness bound of an edge.
	MaxStaleness time.Duration `json:"max_staleness,omitempty"`
	// Joined is set for a node once it is a member of the cluster. Until then it asks the
	// others to add it.
	Joined bool `json:"joined,omitempty"`
}

// bound returns what must be bound for clients to reach an address.
func (s *State) bound(address string) string { return cmp.Or(s.Bound[address], address) }

// Open reports whether other machines or containers can reach the API, the proxy or the
// resolver.
func (s *State) Open() bool {
	return slices.ContainsFunc([]string{s.Addresses.API, s.Addresses.Proxy, s.Addresses.DNS}, func(address string) bool {
		a, err := netip.ParseAddrPort(s.bound(address))
		return err == nil && !a.Addr().Unmap().IsLoopback()
	})
}

// DefaultDir is the folder of the cluster that commands mean if they name none.
func DefaultDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a folder for the cluster (--dir names one): %w", err)
	}
	return filepath.Join(cache, "postern", "cluster"), nil
}

// errNoCluster means that a folder has no cluster.
var errNoCluster = errors.New("there is no cluster")

// readState reads the state of the cluster in a folder, or returns errNoCluster.
func readState(dir string) (*State, error) {
	name := filepath.Join(dir, stateName)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoCluster
	}
	if err != nil {
		return nil, err
	}
	var s State
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w; to start anew, remove the folder %s", name, err, dir)
	}
	if s.Format < 1 || s.Format > stateFormat {
		return nil, fmt.Errorf("%s has format %d, and this version of postern knows up to %d: use the version that wrote it, or another --dir", name, s.Format, stateFormat)
	}
	return &s, nil
}

// write replaces the state file. Readers see the old one or the new one.
func (s *State) write(dir string) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return durable.WriteFile(durable.Host{}, filepath.Join(dir, stateName), append(text, '\n'))
}

// name returns the name of the next member of a role.
func (s *State) name(role fault.Role) string {
	prefix := map[fault.Role]string{fault.Node: "n", fault.Edge: "edge", fault.DNSServer: "dns"}[role]
	s.Made[role]++
	return prefix + strconv.Itoa(s.Made[role])
}

// count returns the number of members of a role.
func (s *State) count(role fault.Role) int {
	n := 0
	for _, m := range s.Members {
		if m.Role == role {
			n++
		}
	}
	return n
}
