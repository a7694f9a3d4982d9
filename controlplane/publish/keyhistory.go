package publish

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/lineage"
	"github.com/posternhq/postern/internal/sched"
)

// If the data of all nodes is deleted, only their keys can show that an earlier cluster existed. Each cluster therefore
// leaves an empty file beside the keys.

const (
	// keyUserPrefix and a cluster's ID form the name of that cluster's file.
	keyUserPrefix = "used-by-cluster-"
	// keyHistoryInterval is the pause between attempts to check the keys.
	keyHistoryInterval = 100 * time.Millisecond
)

// runKeyHistoryLoop calls CheckKeyHistory until it has finished or ctx ends.
func (p *Publisher) runKeyHistoryLoop(ctx context.Context) {
	for !p.keysChecked.Load() && ctx.Err() == nil {
		if err := p.CheckKeyHistory(ctx); err != nil {
			p.cfg.Logger.Debug("can't check which clusters have used the keys", "error", err)
		}
		sched.Pause(ctx, p.cfg.Sched, keyHistoryInterval)
	}
}

// CheckKeyHistory blocks all waits if this cluster is new, and another cluster has used its keys. It does nothing before
// the cluster has an ID, and after its first success.
func (p *Publisher) CheckKeyHistory(ctx context.Context) error {
	cluster := p.cfg.Cluster()
	if p.cfg.KeyDir == "" || p.keysChecked.Load() || cluster.GetId() == "" {
		return nil
	}
	// Several callers must not block waits one after the other, because an operator may confirm in between.
	select {
	case p.checkingKeys <- struct{}{}:
		defer func() { <-p.checkingKeys }()
	case <-ctx.Done():
		return ctx.Err()
	}
	users := keyUsers(p.cfg.KeyDir)
	// Ignore a read-only directory. This cluster could not leave its file, and would block waits after every start.
	if slices.Contains(users, cluster.GetId()) || !isWritable(p.cfg.KeyDir) {
		p.keysChecked.Store(true)
		return nil
	}
	// A restored cluster has begun with the placeholder.
	if len(users) > 0 && !lineage.IsRestored(cluster) {
		cause := fmt.Sprintf("the keys in %s were used by cluster %s", p.cfg.KeyDir, strings.Join(users, ", "))
		if err := p.blockWaits(ctx, cause); err != nil {
			return fmt.Errorf("block waits, because %s: %w", cause, err)
		}
	}
	p.keysChecked.Store(true)
	if err := createKeyUser(p.cfg.KeyDir, cluster.GetId()); err != nil {
		p.cfg.Logger.Warn("can't record beside the keys that this cluster uses them", "error", err)
	}
	return nil
}

// keyUsers returns the IDs of the clusters that have left their file in dir.
func keyUsers(dir string) (ids []string) {
	// A directory that cannot be listed has no usable history.
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if id, found := strings.CutPrefix(entry.Name(), keyUserPrefix); found {
			ids = append(ids, id)
		}
	}
	return ids
}

func createKeyUser(dir, id string) error {
	if err := os.WriteFile(filepath.Join(dir, keyUserPrefix+id), nil, 0o600); err != nil {
		return err
	}
	return durable.SyncFolder(dir)
}

func isWritable(dir string) bool {
	probe, err := os.CreateTemp(dir, ".probe")
	if err != nil {
		return false
	}
	_ = probe.Close()
	_ = os.Remove(probe.Name())
	return true
}
