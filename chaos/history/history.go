// Package history records what clients of a cluster asked and were answered, and what
// happened to the cluster meanwhile, as lines of JSON that other tools can read.
//
// Times are microseconds since the history began, by one monotonic clock. An operation
// whose client gave up is unknown: it may take effect at any later time, or never.
// Recorder is safe for concurrent use. What a history proves is left to package check.
package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"sync"
	"time"
)

// Kind is what a line is about.
type Kind string

// The kinds of operations. A client is one sequence of them: its next one begins after
// the last has ended.
const (
	Write   Kind = "write"   // Value to the register Key
	Read    Kind = "read"    // the register Key
	Once    Kind = "create"  // the resource Key, with a client token; Value is its id
	List    Kind = "list"    // Values are the ids of all resources with Key
	Invoke  Kind = "invoke"  // the API Key at an edge; Value is what its answer says
	Enter   Kind = "enter"   // the API Key at an edge, whose policy changes; Value is Allowed or Denied
	Resolve Kind = "resolve" // the name Key; Value is the address, "" if there is none
	Wait    Kind = "wait"    // until all places have Version; with the Target Edges, until all edges have it
	Forge   Kind = "forge"   // a call that says it comes from elsewhere

	Upload   Kind = "upload"   // the new object Key; Value is the hash of its content
	Download Kind = "download" // the object Key; Value is the hash of its content, or Lost
)

// The kinds of events.
const (
	Fault   Kind = "fault"   // Value begins, on Members; Key is its id
	Imposed Kind = "imposed" // all who were to have the fault Key have confirmed it
	Healed  Kind = "healed"  // the fault Key has ended
	Name    Kind = "name"    // Key is a DNS name of the version Version: Value is "added" or "removed"
	Place   Kind = "place"   // Target, an edge or a DNS server, has Version
	Leader  Kind = "leader"  // Target leads
	State   Kind = "state"   // Target has the state Value at Version
	Bound   Kind = "bound"   // Target denies everything when it has had no news for Within
	Machine Kind = "machine" // Key, one of the measures, is Value on this machine
	Others  Kind = "others"  // Client, who is not of the load, has written by the operation Key
)

// The policies of an API that is entered, as Value of a Write or Enter.
const (
	Allowed = "allowed"
	Denied  = "denied"
)

// Lost is the Value of a Download for which the node found no intact copy of the content.
const Lost = "lost"

// The measures of a machine.
const (
	Busy = "busy" // share of the processors in use, in percent
	Sync = "sync" // time of an fsync, in milliseconds
	Load = "load" // processes that want a processor, for each processor
	// Clock is how far the clock was set, in milliseconds, and is there only if it was.
	Clock = "clock"
)

// Outcome is how an operation ended.
type Outcome string

// The outcomes. A refused operation was answered, and took no effect.
const (
	OK      Outcome = "ok"
	Refused Outcome = "refused"
	Failed  Outcome = "failed"
	Unknown Outcome = "unknown"
)

// Line is an operation or an event. An event has no Outcome, and Call and Return are its
// time.
type Line struct {
	Kind    Kind     `json:"kind"`
	Client  string   `json:"client,omitempty"`
	Target  string   `json:"target,omitempty"` // the process that was asked
	Key     string   `json:"key,omitempty"`
	Call    int64    `json:"call_us"`
	Return  int64    `json:"return_us"`
	Outcome Outcome  `json:"outcome,omitempty"`
	Value   string   `json:"value,omitempty"`
	Values  []string `json:"values,omitempty"`
	Members []string `json:"members,omitempty"`
	Version uint64   `json:"version,omitempty"` // that of the answer
	// TTL is that of an answer, in seconds, or the one that a name was given.
	TTL uint32 `json:"ttl,omitempty"`
	// Within is how long an edge decides without news, or caches keep a removed name, in
	// microseconds.
	Within int64  `json:"within_us,omitempty"`
	Error  string `json:"error,omitempty"`
}

// Association begins the Key of a write that associates an API with an endpoint, or
// disassociates it.
const Association = "association/"

const (
	// Clients stands in Members for whoever is not part of the cluster.
	Clients = "clients"
	// Edges is the Target of a call that any edge may answer.
	Edges = "edges"
	// Settle is the Client of the last wait, when the load has ended.
	Settle = "settle"
)

// Concerns reports whether a fault can disturb the calls that clients make at a process.
func (l Line) Concerns(process string) bool {
	for _, member := range l.Members {
		if member == process || member == Clients || process == Edges && strings.HasPrefix(member, "edge") {
			return true
		}
	}
	return false
}

// String is how a person reads the line in evidence.
func (l Line) String() string {
	at := func(us int64) string {
		return (time.Duration(us) * time.Microsecond).Round(100 * time.Microsecond).String()
	}
	text := at(l.Call)
	if l.Return != l.Call {
		text += " to " + at(l.Return)
	}
	text += ": "
	if l.Client != "" {
		text += l.Client + " "
	}
	text += string(l.Kind)
	for _, part := range []struct{ word, value string }{{"", l.Key}, {"at ", l.Target}, {"= ", l.Value}} {
		if part.value != "" {
			text += " " + part.word + part.value
		}
	}
	if len(l.Values) > 0 {
		text += fmt.Sprintf(" = %v", l.Values)
	}
	if l.Version > 0 {
		text += fmt.Sprintf(", version %d", l.Version)
	}
	if l.Outcome != "" && l.Outcome != OK {
		text += ", " + string(l.Outcome)
	}
	if l.Error != "" {
		text += ": " + l.Error
	}
	return text
}

// Recorder writes a history.
type Recorder struct {
	epoch time.Time
	now   func() time.Time

	mu  sync.Mutex
	out *bufio.Writer
	// each line is written at once: others read it, and this process may be killed.
	each  bool
	file  io.Closer
	lines int
	err   error
	also  func(Line)

	begun   int
	waiting map[int]Line // operations without an answer so far, by their numbers
}

// Create begins a history in a new file. also, if it is not nil, gets each line, too, one
// after the other.
func Create(name string, also func(Line)) (*Recorder, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("begin the history: %w", err)
	}
	r := New(f, time.Now, also)
	r.each = true
	return r, nil
}

// New begins a history that is written to out, by another clock than this machine's. If out
// is nil, only also gets the lines.
func New(out io.WriteCloser, now func() time.Time, also func(Line)) *Recorder {
	if out == nil {
		return &Recorder{epoch: now(), now: now, also: also}
	}
	return &Recorder{epoch: now(), now: now, out: bufio.NewWriterSize(out, 64<<10), file: out, also: also}
}

// Epoch is when the history began.
func (r *Recorder) Epoch() time.Time { return r.epoch }

// Now returns the time on the history's clock.
func (r *Recorder) Now() int64 { return r.now().Sub(r.epoch).Microseconds() }

// Call begins an operation. The returned function records it with its answer.
func (r *Recorder) Call(l Line) (answered func(edit func(l *Line))) {
	l.Call = r.Now()
	r.mu.Lock()
	r.begun++
	number := r.begun
	if r.waiting == nil {
		r.waiting = map[int]Line{}
	}
	r.waiting[number] = l
	r.mu.Unlock()
	return func(edit func(l *Line)) {
		l.Return = r.Now()
		edit(&l)
		r.mu.Lock()
		delete(r.waiting, number)
		r.mu.Unlock()
		r.Add(l)
	}
}

// Waiting returns the operations that have no answer so far, as if it came at this time.
func (r *Recorder) Waiting() (all []Line) {
	now := r.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, l := range r.waiting {
		l.Return = now
		all = append(all, l)
	}
	return all
}

// Event records an event that happens at this time.
func (r *Recorder) Event(l Line) {
	l.Call = r.Now()
	l.Return = l.Call
	r.Add(l)
}

// Add records a line. An error, such as a full disk, is kept for Close, and ends the
// history.
func (r *Recorder) Add(l Line) {
	var data []byte
	var err error
	if r.out != nil {
		data, err = json.Marshal(l)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err != nil {
		return
	}
	if r.out != nil && err == nil {
		_, err = r.out.Write(append(data, '\n'))
		if r.each && err == nil {
			err = r.out.Flush()
		}
	}
	r.err = err
	r.lines++
	if r.also != nil {
		r.also(l)
	}
}

// Err returns the error that ended the history early, if one did.
func (r *Recorder) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// Len returns the number of lines.
func (r *Recorder) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lines
}

// Close writes what is left.
func (r *Recorder) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.out == nil {
		return nil
	}
	err := errors.Join(r.err, r.out.Flush(), r.file.Close())
	if err != nil {
		return fmt.Errorf("write the history: %w", err)
	}
	return nil
}

// maxLine bounds a line when it is read.
const maxLine = 1 << 20

// Lines yields the lines of a history in the order in which they ended. A last line that
// was cut off is left out: the disk was full, or the runner was killed.
func Lines(in io.Reader) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		lines := bufio.NewScanner(in)
		lines.Buffer(make([]byte, 64<<10), maxLine)
		var cut error
		for number := 1; lines.Scan(); number++ {
			if cut != nil {
				yield(Line{}, cut)
				return
			}
			var l Line
			if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
				cut = fmt.Errorf("line %d of the history: %w", number, err)
				continue
			}
			if !yield(l, nil) {
				return
			}
		}
		if err := lines.Err(); err != nil {
			yield(Line{}, fmt.Errorf("read the history: %w", err))
		}
	}
}

// File yields the lines of a history's file.
func File(name string) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		f, err := os.Open(name)
		if err != nil {
			yield(Line{}, err)
			return
		}
		defer f.Close()
		Lines(f)(yield)
	}
}
