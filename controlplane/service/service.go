package service

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"time"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/internal/sched"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Cluster is the part of a cluster node's interface that the services use.
type Cluster interface {
	// ReadView returns a View that contains every write acknowledged before the call.
	ReadView(ctx context.Context) (*state.View, error)
	// WriteView returns the snapshot of the state (View) on which to base a write.
	//
	// If within is not nil, the View may be out of date, and the caller must confirm it. To commit a write,
	// pass within(ctx) to Propose. If there is nothing to write, check with ReadView that no newer View
	// exists.
	WriteView(ctx context.Context) (v *state.View, within func(context.Context) context.Context, err error)
	// StaleView returns the newest View of this node, whatever its age.
	StaleView() *state.View
	// WaitIndex waits for a View of at least the given index.
	WaitIndex(ctx context.Context, index uint64) (*state.View, error)
	// Propose commits the transaction atomically. It writes nothing if one of the transaction's
	// preconditions (guards) fails.
	Propose(ctx context.Context, txn *statev1.Txn) (state.Result, error)
}

// Config configures a service.
type Config struct {
	Cluster Cluster
	// If Logger is nil, logs are discarded.
	Logger *slog.Logger
	// Now defaults to clock.Now.
	Now func() time.Time
	// Rand is the source of IDs and secrets. It defaults to crypto/rand.
	Rand io.Reader
	// Keyring encrypts secrets. If it is nil, no secrets can be stored.
	Keyring *pki.Keyring
	// Sched defaults to ordinary goroutines and real time.
	Sched sched.Scheduler
	// Guarded is set if callers are authenticated. Calls with an unknown or invalid
	// access key are then refused. Otherwise, an access key only selects the
	// account.
	Guarded bool
	// TestInvoker makes the outgoing calls of test invocations. If it is nil, test invocations are
	// unavailable.
	TestInvoker TestInvoker
	// CheckService returns an error if integrations cannot call the AWS service with this name in their
	// URI. It may be nil.
	CheckService func(name string) error
	// FaultHit, if set, is called for each DNS change or network interface that an injected fault affects.
	FaultHit func(*statev1.DnsFault)
	// Tally counts the requests that outages affect at this node. It may be nil.
	Tally *outage.Tally
	// IsTemporary is set in the cluster to which `postern check` deploys.
	IsTemporary bool
	// Existing is nil for all services that serve clients.
	Existing *Existing

	roots     *writeQueues
	responses *responseTracker
}

// CountFaultHits reports to FaultHit that each of the faults has affected a write.
func (cfg Config) CountFaultHits(faults []*statev1.DnsFault) {
	if cfg.FaultHit == nil {
		return
	}
	for _, f := range faults {
		cfg.FaultHit(f)
	}
}

// WithDefaults returns cfg with defaults in its unset optional fields. Every service's constructor calls
// it.
func (cfg Config) WithDefaults() Config {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = clock.Now
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Reader
	}
	cfg.Sched = sched.Or(cfg.Sched)
	if cfg.roots == nil {
		cfg.roots = &writeQueues{sched: cfg.Sched}
	}
	if cfg.responses == nil {
		cfg.responses = &responseTracker{}
	}
	return cfg
}

const lowerAlphanumerics = "abcdefghijklmnopqrstuvwxyz0123456789"

// RandomAlphanumeric returns n random characters of a-z0-9, as in the ids of API Gateway.
func (cfg Config) RandomAlphanumeric(n int) string {
	return cfg.RandomString(lowerAlphanumerics, n)
}

// RandomString returns n random characters of the alphabet.
func (cfg Config) RandomString(alphabet string, n int) string {
	id := make([]byte, n)
	size := big.NewInt(int64(len(alphabet)))
	for i := range id {
		at, err := rand.Int(cfg.Rand, size)
		if err != nil {
			// Continuing without randomness would produce colliding IDs.
			panic(fmt.Sprintf("random source: %v", err))
		}
		id[i] = alphabet[at.Int64()]
	}
	return string(id)
}

// NewUUID returns a random UUID.
func (cfg Config) NewUUID() string {
	id := cfg.RandomString("0123456789abcdef", 32)
	return id[:8] + "-" + id[8:12] + "-4" + id[13:16] + "-" + cfg.RandomString("89ab", 1) + id[17:20] + "-" + id[20:]
}

// NewEC2ID returns an id such as vpc-0123456789abcdef0: 17 hexadecimal digits,
// the first of which is 0 on AWS.
func (cfg Config) NewEC2ID(prefix string) string {
	if id := cfg.Existing.TakeID(prefix); id != "" {
		return id
	}
	var digits [8]byte
	if _, err := io.ReadFull(cfg.Rand, digits[:]); err != nil {
		panic(fmt.Sprintf("random source: %v", err))
	}
	return prefix + "-0" + hex.EncodeToString(digits[:])
}

// DerivedID computes a deterministic ID for a resource that exists exactly once per owner, such as an
// account or a VPC. The ID depends only on the strings in of, which identify the owner, so it does not need
// to be stored.
func DerivedID(prefix string, of ...string) string { return ec2kind.DerivedID(prefix, of...) }

// FormatTimestamp formats a time as EC2 and Route 53 do.
func FormatTimestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// UsesStandIns reports whether a deployment continues past the things that only a real account has.
func (c Config) UsesStandIns(v *state.View) bool {
	return c.IsTemporary && v.Settings().GetSkipUnknown()
}
