// Package experiment reads chaos experiments in the open format of Chaos Toolkit: a
// steady-state hypothesis, a method with actions and probes, and rollbacks.
//
// Parse finds all mistakes of a file without running anything, each with its line and
// column. It also names what Postern can't run, such as functions in Python. How an
// activity runs is left to package runner, and what a fault means to internal/fault.
//
// Beside the providers "process" and "http", Postern has its own:
//
//	provider:
//	  type: postern
//	  fault: link leader followers cut    # until the rollbacks, or
//	  for: 20s                            # for this time
//
// or, in place of fault, cluster: kill leader or program: kill NAME (see Operations), or,
// in a probe, guarantee: 5 (a number of docs/guarantees.md), latency: edges p99 or errors: edges.
package experiment

import (
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/document"
)

// Experiment is a checked file.
type Experiment struct {
	Title, Description string
	Tags               []string
	Configuration      map[string]Setting
	Secrets            map[string]map[string]Setting
	Hypothesis         *Hypothesis // nil if the experiment only explores
	Method, Rollbacks  []*Activity
	Runtime            Runtime
	Programs           []*Program
	Safeguards         []*Safeguard
	// Notes name what is ignored, or read in another way than people may think.
	Notes []*document.Error
	// Document is the whole file, for the journal.
	Document *document.Value

	needs  []use // settings that the file lacks
	places []place
}

// Hypothesis is what holds while the system is well.
type Hypothesis struct {
	Title  string
	Probes []*Activity
}

// Runtime says when the parts of an experiment run.
type Runtime struct {
	Hypothesis Strategy
	// Every is the pause between two checks during the method.
	Every time.Duration
	// FailFast ends the method when the hypothesis does not hold during it.
	FailFast  bool
	Rollbacks RollbackStrategy
}

// Strategy is when the hypothesis is checked.
type Strategy string

// The strategies.
const (
	BeforeAndAfter Strategy = "default"
	Before         Strategy = "before-method-only"
	After          Strategy = "after-method-only"
	During         Strategy = "during-method-only"
	Continuously   Strategy = "continuously"
	Skip           Strategy = "skip"
)

// Strategies lists them.
var Strategies = []string{string(BeforeAndAfter), string(Before), string(After), string(During), string(Continuously), string(Skip)}

// RollbackStrategy is when rollbacks run.
type RollbackStrategy string

// The strategies. The default is not to roll back after an interruption, or if the
// hypothesis did not hold at the start.
const (
	RollbackDefault  RollbackStrategy = "default"
	RollbackAlways   RollbackStrategy = "always"
	RollbackNever    RollbackStrategy = "never"
	RollbackDeviated RollbackStrategy = "deviated"
)

// RollbackStrategies lists them.
var RollbackStrategies = []string{string(RollbackDefault), string(RollbackAlways), string(RollbackNever), string(RollbackDeviated)}

// Activity is an action or a probe.
type Activity struct {
	Name       string
	Action     bool
	Background bool
	Dry        bool // it is only noted, not done
	// Before and After are pauses in seconds, or the name of a setting as ${name}.
	Before, After any
	Provider      Provider
	Setting       string     // that its output becomes, for later steps; "" for none
	Tolerance     *Tolerance // of probes in the hypothesis
	At            *document.Value
}

// Breaks reports whether the activity can disturb the system. Of a program or a call, nobody else
// knows.
func (a *Activity) Breaks() bool {
	p := a.Provider.Postern
	return a.Action && !a.Dry && (p == nil || p.Operation != "start" && p.Operation != "resume")
}

// Provider is what an activity does: one of the fields is set.
type Provider struct {
	Process *Process
	HTTP    *HTTP
	Postern *Postern
}

// Process runs a program.
type Process struct {
	Path string
	// Arguments is a list, or text for a shell.
	Arguments any
	Timeout   any // seconds
	VPC       any // where the program is a client; nil: on this machine
}

// HTTP calls a URL.
type HTTP struct {
	URL, Method string
	Headers     map[string]any
	Arguments   any
	Timeout     any // seconds, or a list of two: to connect, to read
	Retries     int
	Insecure    bool
	VPC         any // from where it is called; nil: from this machine
}

// Postern acts on a Postern cluster, or asks it. One of Fault, Operation, Guarantee and Calls
// is set.
type Postern struct {
	Fault     fault.Fault
	For       time.Duration // 0: until the rollbacks are done
	Operation string        // one of Operations
	Targets   fault.Targets
	Program   string // that Operation is for, in place of Targets
	Guarantee int
	// Calls are those of the load to a process, or to all, nodes, edges or dns. The result is the
	// Quantile of their latency in milliseconds, or if that is 0, how many failed, in percent.
	Calls    string
	Quantile float64
}

// Operations are what an action may do with processes of the cluster, and with programs.
var Operations = []string{"kill", "pause", "resume", "restart", "start"}

// Guarantees is the number of guarantees that docs/guarantees.md lists.
const Guarantees = 14

// Setting is a value of the configuration or a secret.
type Setting struct {
	Value any // as written, or the default of a variable
	// Variable is the environment variable that has the value, of this Type.
	Variable string
	Type     string
	Default  bool      // Value counts if the variable is not set
	Probe    *Activity // its output is the value
	At       *document.Value
}
