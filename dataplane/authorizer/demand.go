package authorizer

import (
	"context"
	"sync"
	"time"
)

// retryTime is how long an answer is still needed after its client has left. Otherwise, a client whose timeout is shorter than the
// authorizer's work would abandon one call after another, and never find an answer in the cache.
const retryTime = time.Second

// demands counts the clients that need each answer. The zero value is ready for use.
type demands struct {
	mu    sync.Mutex
	byKey map[string]*demand
}

type demand struct {
	clients int
	needed  context.Context
	end     context.CancelFunc
}

// join adds a client, which counts until done is called, or until retryTime after it has left. The returned context ends with the
// last client of the key.
func (all *demands) join(client context.Context, key string) (needed context.Context, done func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byKey == nil {
		all.byKey = map[string]*demand{}
	}
	d := all.byKey[key]
	if d == nil {
		d = &demand{}
		d.needed, d.end = context.WithCancel(context.WithoutCancel(client))
		all.byKey[key] = d
	}
	d.clients++
	leave := sync.OnceFunc(func() { all.leave(key) })
	stopWatching := context.AfterFunc(client, func() { time.AfterFunc(retryTime, leave) })
	return d.needed, func() {
		stopWatching()
		leave()
	}
}

func (all *demands) leave(key string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	d := all.byKey[key]
	d.clients--
	if d.clients == 0 {
		d.end()
		delete(all.byKey, key)
	}
}
