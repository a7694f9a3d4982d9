package deployed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/internal/liveness"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

const (
	// idleTimeout is how long a function keeps its processes without a call.
	idleTimeout = 5 * time.Minute
	// sweepInterval is the interval at which the Runner looks for functions that were replaced or deleted.
	sweepInterval = 2 * time.Second
)

// loadedRevision is one revision of a deployed function.
type loadedRevision struct {
	*function.Host
	// arn is the function's ARN without a qualifier.
	arn      string
	revision string
	session  *session
	network  *network
	dir      string
	inVPC    bool
	// record is nil if nobody watches the revision.
	record *Record
	// isolation is nil unless the revision is that of an Instance.
	isolation *Isolation
	// execution holds the settings that the cluster returned for the latest call.
	execution atomic.Pointer[lambdav1.Execution]
	// warned contains the messages that warnOnce has logged.
	warned sync.Map
	// zonesAsked is when the cluster was asked for the lost subnets that are in force. zonesMu guards it.
	zonesAsked time.Time
	zonesMu    sync.Mutex

	// The following fields are guarded by Runner.mu.

	// calls counts the requests that use this revision.
	calls int
	// used is the time of the last call.
	used time.Time
}

// warn adds a message of Postern's own to the function's log.
func (one *loadedRevision) warn(problem string) { one.Note("postern: " + problem + "\n") }

// warnOnce is like warn, but does not repeat a message.
func (one *loadedRevision) warnOnce(problem string) {
	if _, known := one.warned.LoadOrStore(problem, true); !known {
		one.warn(problem)
	}
}

// acquireLoaded returns the loaded revision of a function, or nil. The revision keeps running until it is released.
func (r *Runner) acquireLoaded(called string) *loadedRevision {
	r.mu.Lock()
	defer r.mu.Unlock()
	one := r.running[called]
	if one != nil {
		one.calls++
	}
	return one
}

func (r *Runner) releaseRevision(one *loadedRevision) {
	r.mu.Lock()
	defer r.mu.Unlock()
	one.calls--
	one.used = time.Now()
}

// loadRevision starts the currently deployed revision of a function, unless the wanted revision is loaded already.
// The previous revision finishes its calls, and sweepUnused then stops it.
func (r *Runner) loadRevision(ctx context.Context, called, wanted string) error {
	before := r.acquireLoaded(called)
	if before != nil {
		defer r.releaseRevision(before)
		if before.revision == wanted {
			return nil
		}
	}
	var record *Record
	if r.cfg.Watch != nil {
		record = r.cfg.Watch(called)
	}
	one, err := r.newRevision(ctx, called, record, nil)
	if err != nil {
		return err
	}
	if before != nil && before.session.function.GetRole() == one.session.function.GetRole() {
		one.session.credentials.Store(before.session.credentials.Load())
	}
	one.session.renewCredentials(ctx, loadTimeout)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		one.unload()
		return function.ErrClosed
	}
	r.all[one] = called
	r.running[called] = one
	return nil
}

// newRevision prepares the currently deployed revision of a function, but neither gets credentials nor starts a process.
// record and isolation may be nil.
func (r *Runner) newRevision(ctx context.Context, called string, record *Record, isolation *Isolation) (*loadedRevision, error) {
	f, err := r.cluster.GetFunction(ctx, &lambdav1.GetFunctionRequest{FunctionName: &called, WithCode: true})
	if err != nil {
		return nil, err
	}
	deployed := f.GetConfiguration()
	record.begin(f)
	cfg, err := r.prepareCode(ctx, f, r.newLogStream(deployed), isolation)
	if err != nil {
		return nil, err
	}
	one := &loadedRevision{
		arn:      strings.Join(strings.Split(deployed.GetFunctionArn(), ":")[:7], ":"),
		revision: deployed.GetRevisionId(),
		dir:      filepath.Dir(cfg.Dir),
		inVPC:    len(deployed.GetVpcConfig().GetSubnetIds()) > 0,
		used:     time.Now(),

		record:    record,
		isolation: isolation,
	}
	cfg.MeasuresWork = record != nil
	one.session = &session{admin: r.admin, function: deployed, warn: one.warn}
	cfg.Subnets = deployed.GetVpcConfig().GetSubnetIds()
	cfg.Network = func(subnet string) function.Network { return one.network.places[subnet] }
	cfg.BaseEnv = func() []string { return append(one.network.trustEnvironment(), one.session.credentialVariables()...) }
	cfg.LimitsMemory = func() bool { return one.execution.Load().GetStrict() }
	cfg.Done = func(report function.Report) {
		record.addReport(report)
		if size := deployed.GetMemorySize(); size > 0 && report.Memory > int64(size)<<20 {
			one.warnOnce(fmt.Sprintf("the function uses more than its MemorySize of %d MB. AWS would stop it.", size))
		}
	}
	// An ARN with eight parts ends in a version or an alias, which may have provisioned concurrency.
	if parts := strings.Split(called, ":"); len(parts) == 8 {
		of := &lambdav1.GetProvisionedConcurrencyConfigRequest{FunctionName: deployed.FunctionName, Qualifier: &parts[7]}
		if _, err := r.cluster.GetProvisionedConcurrencyConfig(ctx, of); err == nil {
			cfg.Env = append(cfg.Env, "AWS_LAMBDA_INITIALIZATION_TYPE=provisioned-concurrency")
		}
	}
	one.Host = function.New(cfg)
	if one.network, err = r.joinNetwork(ctx, deployed, one); err != nil {
		return nil, errors.Join(err, os.RemoveAll(one.dir))
	}
	return one, nil
}

// sweepUnused stops the revisions that are no longer needed, until ctx ends.
func (r *Runner) sweepUnused(ctx context.Context) {
	ticker := time.NewTicker(sweepInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		r.forgetReplaced(ctx)
		for _, one := range r.takeUnused() {
			one.unload()
		}
	}
}

// forgetReplaced ensures that no further call gets a revision that has been replaced or deleted.
func (r *Runner) forgetReplaced(ctx context.Context) {
	r.mu.Lock()
	loaded := maps.Clone(r.running)
	r.mu.Unlock()
	for called, one := range loaded {
		ask, cancel := context.WithTimeout(asOwner(ctx, called), refreshTimeout)
		now, err := r.cluster.GetFunctionConfiguration(ask, &lambdav1.GetFunctionConfigurationRequest{FunctionName: &called})
		cancel()
		if liveness.IsUnavailable(err) {
			return
		}
		replaced := status.Code(err) == codes.NotFound || err == nil && now.GetRevisionId() != one.revision
		r.mu.Lock()
		if replaced && r.running[called] == one {
			delete(r.running, called)
		}
		r.mu.Unlock()
	}
}

// takeUnused removes and returns the revisions that have no calls, and that are replaced or have been idle
// for too long.
func (r *Runner) takeUnused() []*loadedRevision {
	r.mu.Lock()
	defer r.mu.Unlock()
	var unused []*loadedRevision
	for one, called := range r.all {
		current := r.running[called] == one
		if one.calls > 0 || one.Pending() > 0 || current && time.Since(one.used) < idleTimeout {
			continue
		}
		if current {
			delete(r.running, called)
		}
		delete(r.all, one)
		unused = append(unused, one)
	}
	return unused
}

// unload stops the function's processes and removes its files.
func (one *loadedRevision) unload() {
	one.Close()
	one.network.close()
	// Ignore a failure: whatever remains is in a temporary directory.
	_ = os.RemoveAll(one.dir)
}

// unloadAll stops all functions.
func (r *Runner) unloadAll() {
	r.mu.Lock()
	r.closed = true
	all := r.all
	r.running = nil
	r.all = nil
	r.mu.Unlock()
	for one := range all {
		one.unload()
	}
}
