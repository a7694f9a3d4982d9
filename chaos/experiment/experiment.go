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
// in a probe, guarantee: 5 (a number of docs/internals/guarantees.md), latency: edges p99 or errors: edges.
package experiment

import (
	"slices"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/document"
)

// Experiment is a parsed and validated experiment file.
type Experiment struct {
	Title, Description string
	// IsQuestion is true if the experiment needs no check, because it only asks what its faults do.
	IsQuestion    bool
	Tags          []string
	Configuration map[string]Setting
	Secrets       map[string]map[string]Setting
	// Hypothesis is nil if the experiment has no hypothesis.
	Hypothesis        *Hypothesis
	Method, Rollbacks []*Activity
	Runtime           Runtime
	Programs          []*Program
	Safeguards        []*Safeguard
	// Figures holds the probes that were created for --threshold and --figure. They run after all other probes.
	Figures []*Activity
	// Cluster holds what the file states about its cluster.
	Cluster Cluster
	// Rate is the rate of each client of the built-in load, or nil if the file does not state it.
	Rate *float64
	// Client is nil unless the experiment tests a deployed application.
	Client *Client
	// Notes point out the parts of the file that are ignored, or whose meaning may be surprising.
	Notes []*document.Error
	// Document is the whole file, for the journal.
	Document *document.Value

	// requiredVars lists the ${name} variables that the file uses but does not define, which the command line must
	// supply.
	requiredVars   []nameUse
	deferredChecks []deferredCheck
}

// Hypothesis is the steady-state hypothesis: a list of probes that all pass while the system is healthy.
type Hypothesis struct {
	Title  string
	Probes []*Activity
}

// Runtime configures when the hypothesis is checked and when the rollbacks run.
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

// These are the hypothesis strategies.
const (
	BeforeAndAfter Strategy = "default"
	Before         Strategy = "before-method-only"
	After          Strategy = "after-method-only"
	During         Strategy = "during-method-only"
	Continuously   Strategy = "continuously"
	Skip           Strategy = "skip"
)

// Strategies lists all hypothesis strategies.
var Strategies = []string{string(BeforeAndAfter), string(Before), string(After), string(During), string(Continuously), string(Skip)}

// RollbackStrategy is when rollbacks run.
type RollbackStrategy string

// These are the rollback strategies. The default strategy rolls back unless the run was interrupted or the
// hypothesis did not hold at the start.
const (
	RollbackDefault  RollbackStrategy = "default"
	RollbackAlways   RollbackStrategy = "always"
	RollbackNever    RollbackStrategy = "never"
	RollbackDeviated RollbackStrategy = "deviated"
)

// RollbackStrategies lists all rollback strategies.
var RollbackStrategies = []string{string(RollbackDefault), string(RollbackAlways), string(RollbackNever), string(RollbackDeviated)}

// Activity is an action or a probe.
type Activity struct {
	Name       string
	Action     bool
	Background bool
	// Dry is true if the activity is recorded but not executed.
	Dry bool
	// Before and After are pauses in seconds, or the name of a setting as ${name}.
	Before, After any
	Provider      Provider
	// Setting is the name of a variable in which to store the activity's output, so that later steps can
	// use it as ${name}. It may be empty.
	Setting string
	// Tolerance defines the acceptable results of a probe. Probes in the hypothesis or a safeguard need one,
	// unless they check a guarantee.
	Tolerance *Tolerance
	At        *document.Value
}

// MayDisrupt reports whether the activity may disrupt the system. That is assumed of every action that is not
// dry, except start and resume, because Postern cannot tell what a program or an HTTP request does.
func (a *Activity) MayDisrupt() bool {
	p := a.Provider.Postern
	return a.Action && !a.Dry && (p == nil || p.Operation != "start" && p.Operation != "resume")
}

// Provider describes what an activity does, such as running a program or sending a request. Exactly one of
// the fields is set.
type Provider struct {
	Process *Process
	HTTP    *HTTP
	Postern *Postern
}

// Process runs a program.
type Process struct {
	Path string
	// Arguments is a list, or a string for a shell.
	Arguments any
	// Timeout is in seconds.
	Timeout any
	// VPC is the VPC in which the program runs, or nil for this machine's network.
	VPC any
}

// HTTP calls a URL.
type HTTP struct {
	URL, Method string
	Headers     map[string]any
	Arguments   any
	// Timeout is in seconds. A list of two sets the connect and read timeouts.
	Timeout  any
	Retries  int
	Insecure bool
	// VPC is the VPC from which the request is sent, or nil for this machine's network.
	VPC any
}

// Postern acts on a Postern cluster, or queries it. One of Fault, Operation, Guarantee, Calls,
// Staleness and Recovery is set.
type Postern struct {
	Fault fault.Fault
	// IsPlacebo is true if a variable has set the strength of Fault to zero. The step then marks the periods, but injects nothing.
	IsPlacebo bool
	// For is the fault's duration. If it is 0, the fault lasts until the rollbacks have finished.
	For time.Duration
	// Operation is one of Operations or RaftOperations.
	Operation string
	Targets   fault.Targets
	// Program names the program that Operation applies to, instead of Targets.
	Program   string
	Guarantee int
	// Calls, if set, makes this activity a probe that measures the test clients' requests. Its value
	// selects the requests by destination: a process name, "all", "nodes", "edges" or "dns". "writes"
	// and "reads" select the write requests and the read requests to the nodes. The probe returns the latency of
	// the selected requests at Quantile, in milliseconds. If Quantile is 0, it returns the percentage that failed.
	Calls     string
	Quantile  float64
	Staleness *Staleness
	// Association makes this activity a probe that measures when this name server or client gets a new name.
	Association string
	// Recovery makes this activity a probe that measures how long the experiment's Client needs to recover.
	Recovery bool
	// CallRecovery makes a probe of Calls return the time that the requests needed to recover from a fault.
	CallRecovery bool
	// Period limits a measurement to the time before, during or after the fault of the step named Step, or of each fault if Step
	// is empty. If Period is empty, the measurement covers the whole run so far.
	Period Period
	Step   string
	// IsFigure is true for a probe in Experiment.Figures. If such a probe measures a percentile, it has no result until there
	// are enough requests, such as 100 for a p99.
	IsFigure bool
}

// Operations lists the operations that an action can apply to cluster processes and to programs.
var Operations = []string{"kill", "pause", "resume", "restart", "start"}

// These operations change the leader or the members of the Raft cluster.
const (
	// Transfer hands the leadership to each target in turn, and fails unless the target becomes the leader.
	Transfer = "transfer"
	// TryTransfer asks the leader once to hand its leadership to each target, which may be unreachable.
	TryTransfer = "try-transfer"
	// AddNode adds one node, and has no targets.
	AddNode = "add"
	// RemoveNode removes the targets, which must be nodes.
	RemoveNode = "remove"
)

// RaftOperations lists the operations that apply only to the nodes of a cluster.
var RaftOperations = []string{Transfer, TryTransfer, AddNode, RemoveNode}

// EndsWithStep reports whether the step is an operation whose disturbance is over when the step returns. A fault, a
// kill and a pause last longer than their steps.
func (p *Postern) EndsWithStep() bool {
	return p.Operation == "restart" || slices.Contains(RaftOperations, p.Operation)
}

// Guarantees is the number of guarantees that docs/internals/guarantees.md lists.
const Guarantees = 16

// Setting is a value of the configuration or a secret.
type Setting struct {
	// Value is the literal value, or the default of an environment variable.
	Value any
	// Variable is the environment variable that supplies the value, which is converted to Type.
	Variable string
	Type     string
	// Default is true if Value applies when the variable is not set.
	Default bool
	// Probe, if set, supplies the value through its output.
	Probe *Activity
	At    *document.Value
}
