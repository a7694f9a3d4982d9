package syncclient

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/posternhq/postern/internal/file/durable"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Nodes report the addresses of the cluster's members, so that a client still finds the cluster after all of its
// configured servers have been replaced. Configured servers always come first, because they may be load balancers, or
// the only addresses that the client can reach.

// serversFile contains a storedServers as JSON.
const serversFile = "servers.json"

type storedServers struct {
	// Configured is the sorted Config.Servers from which the client learned the other addresses.
	Configured []string `json:"configured"`
	Learned    []string `json:"learned"`
}

// Servers returns the configured servers, followed by the other nodes that the cluster has reported.
func (c *Client) Servers() []string { return slices.Concat(c.cfg.Servers, c.learnedServers()) }

func (c *Client) learnedServers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.learned
}

// learnServers records the nodes that a server has reported.
func (c *Client) learnServers(m *syncv1.Current) {
	if len(m.GetNodes()) == 0 {
		return
	}
	before := c.learnedServers()
	nodes := slices.Clone(m.GetNodes())
	if m.GetCutOff() || m.GetEcho() == 0 {
		// No leader has confirmed that the server is up to date, so its list may lack the newest members.
		nodes = append(nodes, before...)
	}
	nodes = slices.DeleteFunc(nodes, func(address string) bool { return slices.Contains(c.cfg.Servers, address) })
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	if slices.Equal(nodes, before) && !c.learnedUnsaved {
		return
	}
	c.mu.Lock()
	c.learned = nodes
	c.mu.Unlock()
	err := c.saveServers(nodes)
	if err != nil && !c.learnedUnsaved {
		c.cfg.Logger.Warn("can't store the addresses of the nodes for the next start; retrying", "error", err)
	}
	c.learnedUnsaved = err != nil
}

func (c *Client) saveServers(learned []string) error {
	if c.cfg.Dir == "" {
		return nil
	}
	data, err := json.Marshal(storedServers{Configured: slices.Sorted(slices.Values(c.cfg.Servers)), Learned: learned})
	if err != nil {
		return err
	}
	return durable.WriteFile(c.cfg.Files, filepath.Join(c.cfg.Dir, serversFile), data)
}

// loadServers returns the addresses that an earlier run learned. It ignores them if the configured servers have
// changed, because the operator may have moved this process to a restored cluster.
func (c *Client) loadServers() []string {
	if c.cfg.Dir == "" {
		return nil
	}
	path := filepath.Join(c.cfg.Dir, serversFile)
	data, err := c.cfg.Files.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var stored storedServers
	if err == nil {
		err = json.Unmarshal(data, &stored)
	}
	if err != nil {
		c.cfg.Logger.Warn("can't read the stored addresses of the nodes; starting with --servers", "file", path, "error", err)
		return nil
	}
	if !slices.Equal(stored.Configured, slices.Sorted(slices.Values(c.cfg.Servers))) {
		return nil
	}
	return stored.Learned
}

// serverRotation chooses the server of each stream. A round tries every configured server, and then every learned one.
type serverRotation struct {
	client *Client
	// untried holds the rest of the current round.
	untried []string
}

// restartAfter begins a new round, in which the given server is the last of its group.
func (r *serverRotation) restartAfter(server string) {
	r.untried = slices.Concat(r.rotate(r.client.cfg.Servers, server), r.rotate(r.client.learnedServers(), server))
}

// rotate returns the servers, beginning after last. If last is not among them, it begins at a random server, which
// spreads the clients over the nodes.
func (r *serverRotation) rotate(servers []string, last string) []string {
	first := slices.Index(servers, last) + 1
	if first == 0 && len(servers) > 0 {
		first = int(r.client.cfg.Sched.Below(int64(len(servers))))
	}
	return slices.Concat(servers[first:], servers[:first])
}

// prefer makes a server the next one.
func (r *serverRotation) prefer(server string) {
	r.restartAfter(server)
	r.untried = slices.Insert(r.untried, 0, server)
}

// next returns the server to try after the previous one.
func (r *serverRotation) next(previous string) string {
	if len(r.untried) == 0 {
		r.restartAfter(previous)
	}
	server := r.untried[0]
	r.untried = r.untried[1:]
	return server
}
