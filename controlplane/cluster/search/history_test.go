package search

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/linearize"
)

const (
	clients       = 3
	registers     = 3
	clientTimeout = 2 * time.Second
)

// era is the life of one cluster, from its start or restore to the next restore, and the history of its clients.
type era struct {
	number int
	// backup is the backup that the cluster was restored from, or nil.
	backup *backup
	// absent lists the IDs of the initial voters that were never restored.
	absent   []string
	recorder *linearize.Recorder
	ledger   *ledger

	mu     sync.Mutex
	writes []*write
	// observed contains the values that reads have returned.
	observed map[string]bool
	// lastAcknowledged is the time at which the latest acknowledged write began.
	lastAcknowledged time.Time
	// contents maps each version to the registers of the first node that reached it.
	contents map[uint64]string
}

type outcome int

const (
	unknown outcome = iota
	acknowledged
	refused
)

// write sets a register to a unique value. It also creates a receipt, which is a record with that value as its ID, so
// that the final state shows whether the write took effect.
type write struct {
	value   string
	outcome outcome
	record  func(linearize.Output)
}

func (w *world) beginEra(from *backup) {
	w.era = &era{
		number:   len(w.eras) + 1,
		backup:   from,
		recorder: linearize.NewRecorder(),
		ledger:   newLedger(),
		observed: map[string]bool{},
		contents: map[uint64]string{},
	}
	w.eras = append(w.eras, w.era)
	w.publishProcesses()
}

// register returns the name of a register. Each cluster has its own registers, which begin empty.
func (e *era) register(i int) string { return fmt.Sprintf("register %d of cluster %d", i, e.number) }

const (
	registerAccount = "registers"
	receiptAccount  = "receipts"
)

func recordKey(account, id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_REST_API, Account: account, Region: "r", ID: id}
}

func newRecord(account, id, value string) *statev1.Record {
	return state.NewRecord(recordKey(account, id), &apigatewayv1.RestApi{Name: proto.String(value)})
}

func readRegister(v *state.View, name string) linearize.Output {
	record := v.Get(recordKey(registerAccount, name))
	return linearize.Output{Value: record.GetRestApi().GetName(), Version: record.GetModifyIndex()}
}

// client sends one request at a time to a random node of the current cluster.
type client struct {
	world  *world
	id     int
	random *rand.Rand
}

func (c *client) run(ctx context.Context) {
	for sleep(ctx, time.Duration(c.random.ExpFloat64()*float64(c.world.settings.clientPause))) {
		attempt, cancel := context.WithTimeout(ctx, clientTimeout)
		if c.random.IntN(2) == 0 {
			c.read(attempt)
		} else {
			c.write(attempt)
		}
		cancel()
	}
}

// choose returns a random running process that satisfies the condition, or nil.
func (c *client) choose(condition func(*process) bool) *process {
	processes := slices.DeleteFunc(slices.Clone(*c.world.processes.Load()), func(p *process) bool {
		return !p.isRunning() || !condition(p)
	})
	if len(processes) == 0 {
		return nil
	}
	return processes[c.random.IntN(len(processes))]
}

func (c *client) read(ctx context.Context) {
	p := c.choose(func(*process) bool { return true })
	if p == nil {
		return
	}
	e := p.machine.era
	name := e.register(c.random.IntN(registers))
	record := e.recorder.Call(c.id, linearize.Input{Kind: linearize.Read, Key: name})
	if v, err := p.ReadView(ctx); err == nil && !p.crashed.Load() {
		e.recordRead(record, readRegister(v, name))
	}
}

func (e *era) recordRead(record func(linearize.Output), result linearize.Output) {
	record(result)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.observed[result.Value] = true
}

// write writes on any node that claims to lead, as a service does: it reads a register with WriteView, and then proposes.
// If the write is acknowledged, that read must have been linearizable too.
func (c *client) write(ctx context.Context) {
	p := c.choose((*process).IsLeader)
	if p == nil {
		return
	}
	e := p.machine.era
	began := time.Now()
	name := e.register(c.random.IntN(registers))
	recordRead := e.recorder.Call(c.id, linearize.Input{Kind: linearize.Read, Key: name})
	v, within, err := p.WriteView(ctx)
	if err != nil {
		return
	}
	if within != nil {
		ctx = within(ctx)
	}
	attempt := e.beginWrite(c.id, name)
	result, err := p.Propose(ctx, &statev1.Txn{Puts: []*statev1.Record{
		newRecord(registerAccount, name, attempt.value),
		newRecord(receiptAccount, attempt.value, strings.Repeat("x", largePacketBytes/2)),
	}})
	switch {
	case p.crashed.Load(), errors.Is(err, cluster.ErrUnknownOutcome):
	case err != nil:
		e.endWrite(attempt, refused, began)
	default:
		e.recordRead(recordRead, readRegister(v, name))
		attempt.record(linearize.Output{Version: result.Index})
		e.endWrite(attempt, acknowledged, began)
	}
}

func (e *era) beginWrite(client int, register string) *write {
	e.mu.Lock()
	defer e.mu.Unlock()
	attempt := &write{value: fmt.Sprintf("write %d of cluster %d", len(e.writes)+1, e.number)}
	attempt.record = e.recorder.Call(client, linearize.Input{Kind: linearize.Write, Key: register, Value: attempt.value})
	e.writes = append(e.writes, attempt)
	return attempt
}

func (e *era) endWrite(attempt *write, result outcome, began time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	attempt.outcome = result
	if result == acknowledged {
		e.lastAcknowledged = latest(e.lastAcknowledged, began)
	}
}

// acknowledgedSince reports whether a write that began after the instant was acknowledged.
func (e *era) acknowledgedSince(instant time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lastAcknowledged.After(instant)
}
