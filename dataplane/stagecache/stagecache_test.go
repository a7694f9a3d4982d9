package stagecache

import (
	"strconv"
	"testing"
	"time"
)

func TestCaches(t *testing.T) {
	now := time.Now()
	var c Caches
	s := &Stage{Key: "a/prod", Limit: 10 << 10}
	has := func(s *Stage, key string, at time.Time) bool { return c.Get(s, key, at) != nil }
	put := func(s *Stage, key string, bytes int) {
		c.Put(s, key, &Response{Status: 200, Body: make([]byte, bytes), Until: now.Add(time.Minute)})
	}
	put(s, "1", 100)
	if !has(s, "1", now) || has(s, "2", now) || has(s, "1", now.Add(time.Minute)) || c.Bytes() != 0 {
		t.Error("a response must be there until it is too old")
	}
	// Each entry takes about 1 KB.
	for i := range 12 {
		put(s, strconv.Itoa(i), 1000-overhead)
		put(s, strconv.Itoa(i), 1000-overhead) // again
		c.Get(s, "0", now)
	}
	if !has(s, "0", now) || has(s, "1", now) || !has(s, "11", now) || c.Bytes() > s.Limit {
		t.Errorf("the one that was not used must go first; %d bytes are kept", c.Bytes())
	}
	if put(s, "big", 11<<10); has(s, "big", now) || !has(s, "0", now) {
		t.Error("a response without room took that of others")
	}

	flushed := *s
	flushed.Flushes++
	if has(&flushed, "0", now) {
		t.Error("a flushed cache has something")
	}
	put(&flushed, "new", 1)
	// This entry comes from a request that began earlier.
	put(s, "late", 1)
	if has(&flushed, "late", now) || has(s, "new", now) || !has(&flushed, "new", now) {
		t.Error("requests before and after a flush must not share responses")
	}

	other := &Stage{Key: "b/prod", Limit: 1 << 20}
	put(other, "x", 1)
	c.Keep(func(key string) *Stage {
		if key == other.Key {
			return other
		}
		return nil
	})
	if !has(other, "x", now) || len(c.stages) != 1 {
		t.Error("the caches of stages that are gone must go, and no others")
	}
}

func TestSize(t *testing.T) {
	for text, want := range map[string]int64{"0.5": 32 << 20, "6.1": 409364070, "237": 1 << 30, "": 0, "x": 0, "-1": 0} {
		if got := Size(text); got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
}
