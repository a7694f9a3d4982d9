// Package history records the requests and responses of a cluster's clients, and the events in the cluster,
// as JSON lines that other tools can read.
//
// Times are microseconds since the start of the history, on one monotonic clock. If a client gave up on an
// operation, its outcome is unknown: it may take effect at any later time, or never. Recorder is safe for
// concurrent use. Package check evaluates histories.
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

	"github.com/posternhq/postern/internal/requestclass"
)

// Kind is what a line is about.
type Kind string

// These are the kinds of operations. The operations of one client are sequential: each begins after the
// previous operation has ended.
const (
	// Write writes Value to the register Key.
	Write Kind = "write"
	// Read reads the register Key.
	Read Kind = "read"
	// Once creates the resource Key with a client token. Value is the resource's id.
	Once Kind = "create"
	// List lists the resources with Key. Values contains their ids.
	List Kind = "list"
	// Invoke calls the API Key at an edge. Value is the value in the response.
	Invoke Kind = "invoke"
	// Enter is a call, at an edge, of the API whose resource policy the test clients keep switching between
	// allow and deny. Key identifies the API. Value is Allowed or Denied.
	Enter Kind = "enter"
	// Insist is like Invoke, but the request demands at least MinVersion. Value is Behind if the edge
	// responded that it lacks that version.
	Insist Kind = "insist"
	// Resolve looks up the name Key. Value is the address, or empty if there is none.
	Resolve Kind = "resolve"
	// Lookup is like Resolve, but the load asks the name server Target, such as dns1-ns2, instead of a resolver.
	Lookup Kind = "lookup"
	// Wait waits until all edges and DNS servers serve the configuration Version. If Target is Edges or DNS,
	// it waits only for those places.
	Wait Kind = "wait"
	// Forge calls a private API from outside any VPC, with headers that claim a VPC endpoint as the origin.
	Forge Kind = "forge"
	// Request is the request Key, such as "GET /prod/pets", to a user's API. Value is the edge's decision,
	// such as Allowed.
	Request Kind = "request"
	// Connect opens a new TLS connection to the address Target, and closes it without a request.
	Connect Kind = "connect"

	// Upload creates the object Key. Value is the hash of its content.
	Upload Kind = "upload"
	// Download reads the object Key. Value is the hash of its content, or Lost.
	Download Kind = "download"
)

// These are the kinds of events.
const (
	// Fault marks the start of the fault Value on Members. Key is the fault's id. Starting and ending a fault takes
	// time: the fault may be in force from Fault to Healed, and is certainly in force from Imposed to Lifted.
	Fault Kind = "fault"
	// Imposed means that all targets of the fault Key have confirmed it.
	Imposed Kind = "imposed"
	// Lifted means that the end of the fault Key is about to be requested.
	Lifted Kind = "lifted"
	// Returning means that the processes in Members may restart or resume from now until the fault Key has healed.
	// Such a process runs without its other faults until it is told about them again.
	Returning Kind = "returning"
	// Lapsed means that the fault Key may have expired early in Members, because a renewal came too late. If Members is
	// empty, that applies to all processes. The time of the lapse is unknown.
	Lapsed Kind = "lapsed"
	// Healed means that the fault Key has ended everywhere.
	Healed Kind = "healed"
	// Name records a change of the DNS name Key at Version. Value is "added" or "removed".
	Name Kind = "name"
	// RecheckAdded and RecheckRemoved record the answer of the resolver Target for the name Key. The name was
	// added or removed before the last wait for DNS began. Value is the address, or empty if there is none.
	RecheckAdded   Kind = "recheck-added"
	RecheckRemoved Kind = "recheck-removed"
	// Place records that Target, an edge or a DNS server, has applied the configuration up to Version.
	Place Kind = "place"
	// Leader means that Target is the leader in Term. Target is empty if no node named a leader. If Outcome is
	// Unknown, the sample failed: the nodes in Members did not respond, and may have a leader.
	Leader Kind = "leader"
	// Voters lists the voting nodes in Members. Values lists the nodes that may be voters but cannot be relied on,
	// because they are being added or removed, or were already faulty when the run began.
	Voters Kind = "voters"
	// State means that the state of Target at Version has the hash Value.
	State Kind = "state"
	// Bound records the staleness bound of the edge Target: the edge denies all requests once it has had no
	// contact with the control plane for the duration Within.
	Bound Kind = "bound"
	// Machine is a sample of this machine's load: the measure Key has Value.
	Machine Kind = "machine"
	// Others records a write by a client that is not part of the load. Client is that client, and Key is
	// the operation.
	Others Kind = "others"
	// Command marks the start of the user's command whose effect `postern staleness` measures.
	Command Kind = "command"
	// Commit means that the user's command has committed Version. Key is the operation, and Values lists
	// the types of the records that the operation changed.
	Commit Kind = "commit"
	// Progress describes a change of the DNS name Key that was committed at Version. Members lists the name
	// servers and resolvers that, according to Postern, may still give the old answer.
	Progress Kind = "progress"
	// DNSClock is a reading of the DNS clock. Within is the time that has passed on that clock since the
	// first reading, and Value is the clock's speed.
	DNSClock Kind = "dns-clock"
)

// These are the possible decisions of the resource policy that the test clients keep changing. They are the
// Value of the Write line that deploys a policy, and of the Enter line that calls the API.
const (
	Allowed = "allowed"
	Denied  = "denied"
)

// Besides Allowed and Denied, these are the possible Values of a Request line.
const (
	// Throttled means that a rate limit or a quota refused the request.
	Throttled = "throttled"
	// Rejected means that the edge refused the request for another fault of the client, such as an invalid
	// body.
	Rejected = "rejected"
	// Broken means that the edge itself responded with a server error, for example because the backend
	// was unreachable.
	Broken = "gateway error"
)

// Behind is the Value of an Insist that the edge turned away with 503 and Retry-After.
const Behind = "behind"

// Lost is the Value of a Download for which the node found no intact copy of the content.
const Lost = "lost"

// These are the measures of the machine's load.
const (
	// Busy is the CPU utilization, in percent.
	Busy = "busy"
	// Sync is the duration of an fsync, in milliseconds.
	Sync = "sync"
	// Load is the number of runnable processes per CPU.
	Load = "load"
	// Clock is the size of a jump of the wall clock, in milliseconds. It is recorded only if the clock
	// jumped.
	Clock = "clock"
)

// Outcome is how an operation ended.
type Outcome string

// These are the outcomes of an operation. An operation counts as refused if the server responded with a
// rejection, which proves that the operation had no effect.
const (
	OK      Outcome = "ok"
	Refused Outcome = "refused"
	Failed  Outcome = "failed"
	Unknown Outcome = "unknown"
)

// Line is an operation or an event. An event has no Outcome, and Call and Return are its
// time.
type Line struct {
	Kind   Kind   `json:"kind"`
	Client string `json:"client,omitempty"`
	// Target is the process that received the request.
	Target  string   `json:"target,omitempty"`
	Key     string   `json:"key,omitempty"`
	Call    int64    `json:"call_us"`
	Return  int64    `json:"return_us"`
	Outcome Outcome  `json:"outcome,omitempty"`
	Value   string   `json:"value,omitempty"`
	Values  []string `json:"values,omitempty"`
	Members []string `json:"members,omitempty"`
	// ViaService is true if the request went to the address of a service, as a user's request would. Target is then Edges,
	// Nodes or DNS.
	ViaService bool `json:"via_service,omitempty"`
	// FailedInDNS is true for an API call that failed because the lookup of its name failed, or used up most of its time.
	FailedInDNS bool `json:"failed_in_dns,omitempty"`
	// Version is the version in the response.
	Version uint64 `json:"version,omitempty"`
	// Term is the Raft term of a leader, or 0 if it is unknown.
	Term uint64 `json:"term,omitempty"`
	// MinVersion is the version that the request demanded in x-postern-min-index.
	MinVersion uint64 `json:"min_version,omitempty"`
	// Status is the HTTP status of the response to a Request, and Digest is a hash of its body.
	Status int    `json:"status,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Matched is true if that body contains the string that the user expects.
	Matched bool `json:"matched,omitempty"`
	// Class says how a Request or a UserRequest has ended, and Reserves describes the caches and limits on its way.
	Class    requestclass.Class    `json:"class,omitempty"`
	Reserves requestclass.Reserves `json:"reserves,omitzero"`
	// FromGate is true if a UserRequest came from a command such as `postern api bench`, which judges its own requests.
	FromGate bool `json:"from_gate,omitempty"`
	// Source is the address from which a UserRequest came. SelfContained is true if it has called no backend.
	Source        string `json:"source,omitempty"`
	SelfContained bool   `json:"self_contained,omitempty"`
	// IsUntimed is true if a program has not stated the duration of a UserRequest. Call is then the time of its previous result.
	IsUntimed bool `json:"untimed,omitempty"`
	// Unreported is true if the response to a Request had no report, so that its class rests on the status.
	Unreported bool `json:"unreported,omitempty"`
	// Code is the response code of a DNS answer, such as NXDOMAIN.
	Code string `json:"code,omitempty"`
	// IPv6 is true if a DNS query asked for AAAA records instead of A records.
	IPv6 bool `json:"ipv6,omitempty"`
	// TTL is the TTL of an answer or of a new name, in seconds.
	TTL uint32 `json:"ttl,omitempty"`
	// Within is a duration in microseconds. In a Bound line, it is how long the edge serves without contact
	// to the control plane. In a Name line, it is how long a removed name may still resolve.
	Within int64  `json:"within_us,omitempty"`
	Error  string `json:"error,omitempty"`
}

// Association is the Key prefix of a write that associates an API with an endpoint, or disassociates it.
const Association = "association/"

// RaftOperation begins the Value of a Fault line that records a transfer of the leadership, or a change of the nodes.
// The rest of the Value is the operation and its target, as in "cluster transfer n2".
const RaftOperation = "cluster "

const (
	// Clients is the entry in Members for everything outside the cluster.
	Clients = "clients"
	// Edges is the Target of a call that any edge may answer.
	Edges = "edges"
	// Nodes is the Target of a call to the cluster's API address.
	Nodes = "nodes"
	// DNS is the Target of a wait for name servers and resolvers, and of a query that any resolver may answer.
	DNS = "dns"
	// Settle is the Client name of the final wait for the newest version, which runs after the load has
	// stopped.
	Settle = "settle"
)

// FaultAffects reports whether the fault that l records can disturb the clients' requests to a process, because
// it targets that process or the clients themselves.
func (l Line) FaultAffects(process string) bool {
	for _, member := range l.Members {
		if member == process || member == Clients || process == Edges && strings.HasPrefix(member, "edge") {
			return true
		}
	}
	return false
}

// Duration returns the time from the call to the return.
func (l Line) Duration() time.Duration { return time.Duration(l.Return-l.Call) * time.Microsecond }

// String formats the line for the evidence in a report.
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
	if l.MinVersion > 0 {
		text += fmt.Sprintf(", demands version %d", l.MinVersion)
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
	// flushEachLine is true if every line is flushed immediately, because other processes read the file, and this
	// process may be killed.
	flushEachLine bool
	file          io.Closer
	lines         int
	err           error
	onLine        func(Line)

	// callsMu guards the operations in flight. It is apart from mu, so that writing the file adds nothing to a latency.
	callsMu    sync.Mutex
	lastCallID int
	// inFlight contains the operations in flight, by number.
	inFlight map[int]Line
}

// Create starts a history in a new file. If also is not nil, it is called for each line, never
// concurrently.
func Create(name string, also func(Line)) (*Recorder, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("begin the history: %w", err)
	}
	r := New(f, time.Now, also)
	r.flushEachLine = true
	return r, nil
}

// New starts a history that is written to out and timed by the clock now. If out is nil, the lines are only
// passed to also.
func New(out io.WriteCloser, now func() time.Time, also func(Line)) *Recorder {
	if out == nil {
		return &Recorder{epoch: now(), now: now, onLine: also}
	}
	return &Recorder{epoch: now(), now: now, out: bufio.NewWriterSize(out, 64<<10), file: out, onLine: also}
}

// Beside returns a second Recorder with the same clock as r. The new Recorder stores nothing, and only calls also(line) for
// each line.
func (r *Recorder) Beside(also func(Line)) *Recorder {
	return &Recorder{epoch: r.epoch, now: r.now, onLine: also}
}

// Epoch is when the history began.
func (r *Recorder) Epoch() time.Time { return r.epoch }

// Now returns the time on the history's clock.
func (r *Recorder) Now() int64 { return r.now().Sub(r.epoch).Microseconds() }

// BeginCall records the start of an operation. The caller calls the returned function when the operation ends,
// which adds the line with its result to the history.
func (r *Recorder) BeginCall(l Line) (answered func(edit func(l *Line))) {
	l.Call = r.Now()
	r.callsMu.Lock()
	r.lastCallID++
	number := r.lastCallID
	if r.inFlight == nil {
		r.inFlight = map[int]Line{}
	}
	r.inFlight[number] = l
	r.callsMu.Unlock()
	return func(edit func(l *Line)) {
		l.Return = r.Now()
		edit(&l)
		// Add the line first, so that a probe always finds the operation, either finished or in flight.
		r.Add(l)
		r.callsMu.Lock()
		delete(r.inFlight, number)
		r.callsMu.Unlock()
	}
}

// InFlight returns the operations in flight, as if they ended now.
func (r *Recorder) InFlight() (all []Line) {
	now := r.Now()
	r.callsMu.Lock()
	defer r.callsMu.Unlock()
	for _, l := range r.inFlight {
		l.Return = now
		all = append(all, l)
	}
	return all
}

// AddEvent records an event that happens at this time.
func (r *Recorder) AddEvent(l Line) {
	l.Call = r.Now()
	l.Return = l.Call
	r.Add(l)
}

// Add records a line. A write error, such as a full disk, ends the history, and Close returns it.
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
		if r.flushEachLine && err == nil {
			err = r.out.Flush()
		}
	}
	r.err = err
	r.lines++
	if r.onLine != nil {
		r.onLine(l)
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

// Close flushes the remaining lines.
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

// maxLineBytes bounds a line when it is read.
const maxLineBytes = 1 << 20

// ReadLines yields the lines of a history in the order in which they ended. It skips a truncated last line,
// which a full disk or a killed runner leaves behind.
func ReadLines(in io.Reader) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		lines := bufio.NewScanner(in)
		lines.Buffer(make([]byte, 64<<10), maxLineBytes)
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

// ReadFile yields the lines of a history's file.
func ReadFile(name string) iter.Seq2[Line, error] {
	return func(yield func(Line, error) bool) {
		f, err := os.Open(name)
		if err != nil {
			yield(Line{}, err)
			return
		}
		defer f.Close()
		ReadLines(f)(yield)
	}
}
