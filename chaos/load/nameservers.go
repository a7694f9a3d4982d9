package load

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// lookupInterval is the pace of lookUpInTurn. It does not depend on the rate, because a round through all names must
// not take so long that it looks like a rest of the load.
const lookupInterval = 100 * time.Millisecond

// nameServerFollower finds out when one name server shows each change of an alias. A name server has no cache, and does not return
// to an old answer. The follower therefore spends its queries on the changes that it has not seen yet.
type nameServerFollower struct {
	load           *Load
	place, address string

	mu sync.Mutex
	// shown contains, for each alias, the number of the last change that the name server has shown.
	shown [Names]int64
	// turn is the index at which lookUpInTurn continues.
	turn atomic.Int64
}

// findUnseen returns the index of the first alias with an unseen change, from the given index on. If there is none, it returns
// the index of the alias that changed last.
func (f *nameServerFollower) findUnseen(from int64) (i int64, found bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for step := range int64(Names) {
		i = (from + step) % Names
		if f.shown[i] < f.load.aliases[i].changes.Load() {
			return i, true
		}
	}
	return (f.load.nextAlias.Load() + Names - 1) % Names, false
}

// lookUpOldest queries the unseen changes, oldest first, until one is missing. Changes usually arrive in that order.
func (f *nameServerFollower) lookUpOldest(ctx context.Context, c *client, _ int) {
	i, _ := f.findUnseen(f.load.nextAlias.Load())
	for more := true; more && f.lookUp(ctx, c, i); {
		i, more = f.findUnseen(i)
	}
}

// lookUpInTurn queries one unseen change after another, to find those that overtake an older change.
func (f *nameServerFollower) lookUpInTurn(ctx context.Context, c *client, _ int) {
	i, _ := f.findUnseen(f.turn.Load())
	f.turn.Store(i + 1)
	f.lookUp(ctx, c, i)
}

// lookUp queries an alias, and reports whether the answer shows its last change.
func (f *nameServerFollower) lookUp(ctx context.Context, c *client, i int64) bool {
	l := f.load
	name := l.aliasHost(l.aliases[i])
	changes := l.aliases[i].changes.Load()
	answered := l.cfg.Record.BeginCall(history.Line{Kind: history.Lookup, Client: c.name, Target: f.place, Key: name})
	result := l.resolve(ctx, f.address, name)
	answered(func(line *history.Line) { setAnswer(line, result) })
	if exists := result.Value != ""; result.Outcome != history.OK || exists != existsAfter(changes) {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.shown[i] = max(f.shown[i], changes)
	return true
}
