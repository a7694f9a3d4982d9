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

// Meter has the limits and the counts of one edge, and keeps on disk what must outlast a
// restart: the number of edges, since an edge without control plane keeps its share; and
// the calls that were not reported when the edge was stopped. Those of an edge that is
// killed are lost. The zero value keeps nothing on disk.
type Meter struct {
	Throttles
	Counts
	files durable.Files
	path  string // of the file; empty: none
}

const meterFile = "usage"

// Open reads the file in the edge's data folder, if there is a folder. The random source
// is that of the numbers of runs; nil: crypto/rand.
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
		return nil // the control plane sends the number again
	}
	m.Throttles.Share(int(kept.GetEdges()))
	if len(kept.GetUnsent()) == 0 {
		return nil
	}
	// Not twice, if the edge is killed later: its numbers would then be those of other calls.
	m.reports.unsent = kept.GetUnsent()
	return m.keep(nil)
}

// Share says how many edges share the limits, and keeps the number.
func (m *Meter) Share(edges int) error {
	if edges == m.Edges() {
		return nil
	}
	m.Throttles.Share(edges)
	return m.keep(nil)
}

// Take counts a call of a client at the time now, unless its quota is used up. use is what
// the control plane has told about one period, nil if the quota's limit holds and little
// is used. Without a quota, all calls are counted.
func (m *Meter) Take(client Client, q *Quota, use *edgev1.QuotaUse, now time.Time) bool {
	return m.take(client, q, use, m.Edges(), now)
}

// Close keeps what was not reported. No calls may be counted any more.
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
