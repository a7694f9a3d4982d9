package usage

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/file/durable"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Meter enforces the rate limits and quotas of one edge. It stores two things on disk, so that they survive
// a restart. One is the number of edges, from which the edge computes its share of each limit even if the
// control plane is down. The other is the calls that were still unreported at shutdown; they are lost if
// the edge is killed. The zero value stores nothing on disk.
type Meter struct {
	Throttles
	Counts
	files durable.Files
	// path is the state file, or empty if there is none.
	path string
}

const meterFile = "usage"

// Open reads the state file in the edge's data directory, if dir is not empty. random generates the IDs
// that distinguish one run of the edge from another in usage reports. Nil means crypto/rand.
func (m *Meter) Open(files durable.Files, dir string, random io.Reader) error {
	if random == nil {
		random = rand.Reader
	}
	var run [8]byte
	if _, err := io.ReadFull(random, run[:]); err != nil {
		return fmt.Errorf("generate a run id: %w", err)
	}
	m.reports.run = fmt.Sprintf("%x", run)
	if dir == "" {
		return nil
	}
	m.files, m.path = files, filepath.Join(dir, meterFile)
	content, err := files.ReadFile(m.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	kept := &edgev1.KeptUsage{}
	if proto.Unmarshal(content, kept) != nil {
		// Ignore a corrupt file. The control plane will send the number of edges again.
		return nil
	}
	m.Throttles.Share(int(kept.GetEdges()))
	if len(kept.GetUnsent()) == 0 {
		return nil
	}
	// Take over the unsent reports and remove them from the file, so that they are loaded only once. If the
	// edge were killed and then loaded them a second time, their sequence numbers might already have been
	// used for other calls.
	m.reports.unsent = kept.GetUnsent()
	return m.keep(nil)
}

// SetFiles replaces the file system for the writes after Open.
func (m *Meter) SetFiles(files durable.Files) { m.files = files }

// Share sets and stores the number of edges that share the limits.
func (m *Meter) Share(edges int) error {
	if edges == m.Edges() {
		return nil
	}
	m.Throttles.Share(edges)
	return m.keep(nil)
}

// Take counts a client's call against the quota q, and reports whether the call is allowed. A call that
// would exceed the quota is not counted. use is the client's usage as the control plane last reported it.
// It is nil if the configured limit applies and little of it is used. If q is nil, every call is allowed
// and counted.
func (m *Meter) Take(client Client, q *Quota, use *edgev1.QuotaUse, now time.Time) bool {
	return m.take(client, q, use, m.Edges(), now)
}

// Close stores the unreported calls. No calls may be counted afterwards.
func (m *Meter) Close() error {
	r := &m.reports
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 0 {
		r.make()
	}
	if len(r.unsent) == 0 {
		return nil
	}
	return m.keep(r.unsent)
}

func (m *Meter) keep(unsent []*edgev1.Usage) error {
	if m.path == "" {
		return nil
	}
	content, err := proto.Marshal(&edgev1.KeptUsage{Edges: uint32(m.Edges()), Unsent: unsent})
	if err != nil {
		return err
	}
	return durable.WriteFile(m.files, m.path, content)
}
