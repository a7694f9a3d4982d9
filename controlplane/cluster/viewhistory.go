package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/posternhq/postern/controlplane/state"
)

// maxRecordedViews is how many versions of its state a node retains during a comparison.
const maxRecordedViews = 256

// viewHistory retains the latest Views while states are being compared, so that nodes can hash the same version
// although writes continue.
type viewHistory struct {
	mu        sync.Mutex
	recorders int
	views     []*state.View
}

// record retains the store's current View and its successors until stop is called.
func (h *viewHistory) record(store *state.Store) (stop func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.recorders == 0 {
		h.views = []*state.View{store.View()}
	}
	h.recorders++
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.recorders--
		if h.recorders == 0 {
			h.views = nil
		}
	}
}

// add retains the newest View during a comparison. It is called after each applied entry.
func (h *viewHistory) add(store *state.Store) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.recorders == 0 {
		return
	}
	if len(h.views) == maxRecordedViews {
		h.views = slices.Delete(h.views, 0, 1)
	}
	h.views = append(h.views, store.View())
}

func (h *viewHistory) find(index uint64) (*state.View, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, v := range h.views {
		if v.Index() == index {
			return v, nil
		}
	}
	return nil, fmt.Errorf("this node no longer has version %d", index)
}

// viewAt waits for the View with exactly the given index.
func (n *Node) viewAt(ctx context.Context, index uint64) (*state.View, error) {
	v, err := n.WaitIndex(ctx, index)
	if err != nil || v.Index() == index {
		return v, err
	}
	return n.fsm.history.find(index)
}
