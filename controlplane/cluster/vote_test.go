package cluster

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// failingStore accepts a number of writes.
type failingStore struct {
	LogStore
	left int
}

func (s *failingStore) write(do func() error) error {
	if s.left--; s.left < 0 {
		return errors.New("the power is off")
	}
	return do()
}

func (s *failingStore) Set(key, value []byte) error {
	return s.write(func() error { return s.LogStore.Set(key, value) })
}

func (s *failingStore) SetUint64(key []byte, value uint64) error {
	return s.write(func() error { return s.LogStore.SetUint64(key, value) })
}

// If raft is interrupted while saving a vote, the term has no vote. In particular, it has no vote for the
// candidate of an earlier term, whose log was never compared.
func TestInterruptedVote(t *testing.T) {
	for left := range 3 {
		inner, err := openBolt(filepath.Join(t.TempDir(), logName), nil)
		if err != nil {
			t.Fatal(err)
		}
		store := &failingStore{inner, 2}
		log := newWatchedLog(store, prometheus.NewCounter(prometheus.CounterOpts{}), &diskHealth{errors: prometheus.NewCounter(prometheus.CounterOpts{})})
		vote := func(term uint64, candidate string) error { // as raft does it
			if err := log.SetUint64([]byte(keyLastVoteTerm), term); err != nil {
				return err
			}
			return log.Set([]byte(keyLastVoteCand), []byte(candidate))
		}
		if err := vote(3, "n1"); err != nil {
			t.Fatal(err)
		}
		store.left = left
		saved := vote(4, "n2") == nil
		term, err := log.GetUint64([]byte(keyLastVoteTerm))
		if err != nil {
			t.Fatal(err)
		}
		candidate, err := log.Get([]byte(keyLastVoteCand))
		if err != nil {
			t.Fatal(err)
		}
		if saved != (left == 2) || saved != (term == 4) || saved && string(candidate) != "n2" {
			t.Errorf("after %d writes of the vote, saved: %v, it is for %s in term %d", left, saved, candidate, term)
		}
		if err := inner.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A node that stops while its disk fails restarts in its old term, so it must still have the vote of that term.
func TestNoVoteInUnstoredTerm(t *testing.T) {
	inner, err := openBolt(filepath.Join(t.TempDir(), logName), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer inner.Close()
	store := &failingStore{inner, 0}
	counter := prometheus.NewCounter(prometheus.CounterOpts{})
	log := newWatchedLog(store, counter, &diskHealth{errors: counter})
	close(log.stopping)
	if err := errors.Join(log.SetUint64([]byte(keyCurrentTerm), 3), log.SetUint64([]byte(keyLastVoteTerm), 3)); err != nil {
		t.Fatal(err)
	}
	store.left = 2
	if err := log.Set([]byte(keyLastVoteCand), []byte("n2")); !errors.Is(err, ErrStopped) {
		t.Errorf("storing the vote returned %v, want %v", err, ErrStopped)
	}
}
