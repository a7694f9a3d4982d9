// Package linearize checks recorded histories for linearizability: could the overlapping operations of many clients
// have happened one after the other, each at an instant between its request and its response?
//
// The package provides a Recorder and a model of versioned registers, which is how guarded records behave. The methods
// of Recorder are safe for concurrent use; call Check after all other calls have returned. The porcupine library
// performs the check. The test that records the history chooses the clients, their interface and the faults.
package linearize

import (
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// Kind is the kind of an operation.
type Kind int

// The operations of a register.
const (
	Read Kind = iota
	Write
	// GuardedWrite writes only if the register has the expected version.
	GuardedWrite
)

// Input is the request of a client.
type Input struct {
	Key  string
	Kind Kind
	// Value is the value to write. Values are unique within a history.
	Value string
	// Expected is the version that a GuardedWrite requires. 0 means that the
	// register was never written.
	Expected uint64
}

// Output is the response that a client received.
type Output struct {
	// Unknown means that the outcome of a write is not known. The write may take
	// effect at any later time, or never.
	Unknown bool
	Refused bool
	// Value is the value that was read.
	Value string
	// Version is the version that was read, or that the write created.
	Version uint64
}

// Recorder records a history.
type Recorder struct {
	epoch time.Time

	mu      sync.Mutex
	history []porcupine.Operation
}

// NewRecorder returns a Recorder of an empty history.
func NewRecorder() *Recorder { return &Recorder{epoch: time.Now()} }

// Call records a client's request. The returned function records the response. If an operation had no response and no
// effect, do not call that function.
func (r *Recorder) Call(client int, in Input) (answered func(Output)) {
	call := int64(time.Since(r.epoch))
	return func(out Output) {
		returned := int64(time.Since(r.epoch))
		if out.Unknown {
			if in.Kind == Read {
				// Do not record a read that got no response, because it gives no information.
				return
			}
			returned = math.MaxInt64
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.history = append(r.history, porcupine.Operation{ClientId: client, Input: in, Call: call, Output: out, Return: returned})
	}
}

// Len returns how many operations were recorded.
func (r *Recorder) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.history)
}

// Check returns an error unless the history is linearizable. If that cannot be
// decided within the timeout, it returns an error, too.
func (r *Recorder) Check(timeout time.Duration) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range partition(r.history) {
		if result := Judge(key, timeout); result != porcupine.Ok {
			name := key[0].Input.(Input).Key
			return fmt.Errorf("register %s, %d operations: linearizable is %s", name, len(key), result)
		}
	}
	return nil
}

// Judge reports whether the operations on one register are linearizable, or that the check timed out. Each operation's
// Input and Output must have this package's types, and its Return must be math.MaxInt64 if the outcome is unknown.
func Judge(register []porcupine.Operation, timeout time.Duration) porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(model, register, timeout)
}

// register is the state of one key. If unset is true, no client knows the version, because a write with an unknown
// outcome created it.
type register struct {
	value   string
	version uint64
	unset   bool
}

var model = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{register{}} },
	Step: func(s, in, out any) []any {
		return step(s.(register), in.(Input), out.(Output))
	},
}).ToModel()

// step returns the possible states of the register after the operation. If
// there are none, the operation cannot have happened in state s.
func step(s register, in Input, out Output) []any {
	if in.Kind == Read {
		if out.Value != s.value || !s.unset && out.Version != s.version {
			return nil
		}
		return []any{register{value: s.value, version: out.Version}}
	}
	mayHold := in.Kind == Write || s.unset || s.version == in.Expected
	mayFail := in.Kind == GuardedWrite && (s.unset || s.version != in.Expected)
	var next []any
	switch {
	case out.Unknown:
		next = append(next, s)
		if mayHold {
			next = append(next, register{value: in.Value, unset: true})
		}
	case out.Refused:
		if mayFail {
			next = append(next, s)
		}
	default:
		// A write must produce a higher version. A plain write may also keep the version, because writes in
		// the same Raft log entry share that entry's index. A guarded write may not, because it cannot
		// expect a version that its own entry created.
		grows := out.Version > s.version || out.Version == s.version && in.Kind == Write
		if mayHold && (s.unset || grows) {
			next = append(next, register{value: in.Value, version: out.Version})
		}
	}
	return next
}

func partition(history []porcupine.Operation) map[string][]porcupine.Operation {
	keys := make(map[string][]porcupine.Operation)
	for _, op := range history {
		k := op.Input.(Input).Key
		keys[k] = append(keys[k], op)
	}
	return keys
}
