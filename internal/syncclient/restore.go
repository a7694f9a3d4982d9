package syncclient

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/fault"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// restored is the state read from a cache file.
type restored struct {
	set    *set
	bodies map[string][]byte
	// held maps each rejected resource to its last valid version, or to nil if there is none.
	held map[string][]byte
	// end is the offset after the last verified snapshot, base the offset after the full one.
	end, base int64
	// broken is the reason why reading ended early, or nil.
	broken error
	// outdated means that the file once had a later version, which was acknowledged.
	outdated bool

	// previous contains the earlier bodies of the resources that the last snapshot replaced or removed, by
	// name.
	previous map[string][]byte
}

func nothing() *restored {
	return &restored{set: newSet(), bodies: map[string][]byte{}, held: map[string][]byte{}}
}

type verifier func(domain int32, index uint64, setHash, signature, signer []byte) error

// replay reads a cache up to the last verifiable snapshot. It never fails: it
// ignores unusable data.
func replay(r io.Reader, size int64, domain syncv1.Domain, e *envelope, verify verifier) *restored {
	out := nothing()
	in, err := readFrames(r, size, e)
	if err != nil {
		out.broken = err
		return out
	}
	var parts assembly
	for {
		m, err := in.next()
		switch {
		case errors.Is(err, io.EOF):
			if len(parts.parts) > 0 {
				out.broken = errTorn
			}
			return out
		case err == nil && m.GetDomain() != domain:
			err = fmt.Errorf("frame of domain %v", m.GetDomain())
		case err == nil && m.GetRejections() && len(parts.parts) > 0:
			err = errors.New("rejections inside a snapshot")
		case err == nil && m.GetRejections():
			out.reject(m.GetRejected())
			out.end = in.end
		case err == nil:
			var whole []*syncv1.Snapshot
			if whole, err = parts.add(m.GetSnapshot()); err == nil && whole != nil {
				err = out.apply(domain, whole, verify)
				if err == nil {
					out.end = in.end
				}
				if whole[0].GetFull() {
					out.base = in.end
				}
			}
		}
		if errors.Is(err, errUnopened) {
			// The frame is intact but can't be decrypted, and it may hold a newer version than the frames
			// before it. Discard what was read so far rather than serve old data.
			out = nothing()
		}
		if err != nil {
			out.broken = err
			out.outdated = errors.Is(err, errDamaged) && in.outlived()
			return out
		}
	}
}

func (out *restored) apply(domain syncv1.Domain, parts []*syncv1.Snapshot, verify verifier) error {
	if !parts[0].GetFull() && out.set.index == 0 {
		return errors.New("changes without a full snapshot before them")
	}
	ch, err := out.set.verify(domain, parts, verify)
	if err != nil {
		return err
	}
	out.set.commit(ch)
	out.previous = map[string][]byte{}
	if ch.update.Full {
		out.previous, out.bodies = out.bodies, map[string][]byte{}
	}
	for _, r := range ch.update.Changed {
		if old, ok := out.bodies[r.Name]; ok {
			out.previous[r.Name] = old
		}
		out.bodies[r.Name] = r.Body
	}
	for _, name := range ch.update.Removed {
		delete(out.bodies, name)
	}
	return nil
}

// reject applies a cache record that names the resources that were rejected after the last snapshot. For
// each name, it stores the resource's last valid body in out.held.
func (out *restored) reject(names []string) {
	held := map[string][]byte{}
	for _, name := range names {
		if _, ok := out.set.hashes[name]; !ok {
			continue
		}
		good, ok := out.held[name]
		if !ok {
			// The result is nil if the resource never had a valid version.
			good = out.previous[name]
		}
		held[name] = good
	}
	out.held = held
}

// updates returns the updates that restore the state: a full one and, if resources were rejected, a second
// one. The first contains the last valid version of each rejected resource, and the second the latest
// version.
func (out *restored) updates() []delivery.Update {
	first := delivery.Update{Index: out.set.index, Full: true}
	second := delivery.Update{Index: out.set.index}
	for _, name := range slices.Sorted(maps.Keys(out.bodies)) {
		r := delivery.Resource{Name: name, Hash: out.set.hashes[name], Body: out.bodies[name]}
		if good, ok := out.held[name]; ok {
			second.Changed = append(second.Changed, r)
			if good == nil {
				continue
			}
			r.Body = good
		}
		first.Changed = append(first.Changed, r)
	}
	if len(second.Changed) == 0 {
		return []delivery.Update{first}
	}
	return []delivery.Update{first, second}
}

// restore installs the cached data.
func (c *Client) restore() error {
	if c.cfg.Dir == "" {
		return nil
	}
	if c.outgrown() {
		c.cfg.Logger.Warn("cache not used: until the new staleness bound is registered, the cluster may assume that this place already denies all requests",
			"bound", c.bound(), "registered", c.promised)
		return nil
	}
	path := filepath.Join(c.cfg.Dir, cacheFile)
	f, err := c.unguarded.Open(path, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open cache: %w", err)
	}
	size, err := f.Size()
	if err != nil {
		_ = f.Close()
		return fmt.Errorf("open cache: %w", err)
	}
	out := replay(io.NewSectionReader(f, 0, size), size, c.cfg.Domain, c.envelope, c.cfg.Verify)
	if out.broken != nil {
		c.cfg.Logger.Warn("cache is damaged; using its last verified state", "version", out.set.index, "error", out.broken)
	}
	if out.outdated {
		// Discard the cache, because it is older than a version that this process has acknowledged. Serving
		// it would be wrong, whereas waiting for the control plane is only a delay.
		_ = f.Close()
		return dropCache(c.unguarded, c.cfg.Dir)
	}
	if out.set.index == 0 {
		// Keep the file until a snapshot replaces it: it may be valid with another CA
		// or key than the current ones.
		_ = f.Close()
		return nil
	}
	if out.end < size {
		c.cfg.Faults.Disk(fault.Modify)
		if err := f.Truncate(out.end); err != nil {
			_ = f.Close()
			return fmt.Errorf("cut cache: %w", err)
		}
	}
	c.cache = &cache{envelope: c.envelope, f: c.disk.File(withFaults(f, c.cfg.Faults)), size: out.end, base: out.base}
	c.set = out.set
	updates := out.updates()
	if c.cfg.ManualAck && len(updates) > 1 {
		// Give the first update version 0, so that no DNS server or resolver acknowledges the version
		// before it has applied the second update too.
		updates[0].Index = 0
	}
	for _, u := range updates {
		c.use(u)
	}
	return nil
}
