package service

import (
	"context"
	"crypto/sha256"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/tracing"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// maxAuditChanges is the maximum number of changed records listed in one event.
	maxAuditChanges = 100
	// maxAuditText is the maximum length, in bytes, of each value that the client controls.
	maxAuditText = 256
)

// AuditEventFor returns the audit log entry for a transaction: who made the call, and which records txn changes.
// v is the state before the transaction, from which the hashes of the old values are computed.
func AuditEventFor(ctx context.Context, cfg Config, v *state.View, txn *statev1.Txn) *statev1.AuditEvent {
	return newAuditEvent(ctx, cfg, CallerOf(ctx), v, txn)
}

func newAuditEvent(ctx context.Context, cfg Config, c Caller, v *state.View, txn *statev1.Txn) *statev1.AuditEvent {
	// Most events have a single change, so allocate the event and that change together.
	all := &struct {
		event  statev1.AuditEvent
		change statev1.AuditChange
		list   [1]*statev1.AuditChange
	}{}
	e := &all.event
	e.TimeUnixNano = cfg.Now().UnixNano()
	e.Operation = operationName(ctx)
	e.Account = c.Account
	e.Region = c.Region
	e.Principal = c.ARN
	e.AccessKeyId = truncateAuditText(c.AccessKeyID)
	e.Source = truncateAuditText(c.Source)
	e.UserAgent = truncateAuditText(c.UserAgent)
	e.RequestId = truncateAuditText(c.RequestID)
	e.Wipe = txn.GetWipe()
	if tracing.On() {
		e.Traceparent = envelope.Get(ctx, tracing.Parent)
	}
	if role := envelope.Get(ctx, envelope.Role); role != "" {
		// The caller is one of the cluster's own processes (an edge, a DNS server or a node). Log its role
		// instead of an account and region, which it does not have.
		e.Principal = role
		e.Account = ""
		e.Region = ""
	}
	changes := all.list[:0]
	add := func(k *statev1.Key, before, after *statev1.Record) {
		change := &all.change
		if len(changes) > 0 {
			change = &statev1.AuditChange{}
		}
		change.Key = k
		change.Before = valueHash(before)
		change.After = valueHash(after)
		changes = append(changes, change)
	}
	for _, r := range txn.GetPuts() {
		add(r.GetKey(), v.Get(state.KeyOf(r.GetKey())), r)
	}
	for _, k := range txn.GetDeletes() {
		if r := v.Get(state.KeyOf(k)); r != nil {
			add(k, r, nil)
		}
	}
	if more := len(changes) - maxAuditChanges; more > 0 {
		e.More, changes = uint32(more), changes[:maxAuditChanges]
	}
	e.Changes = changes
	return e
}

// operationName returns the operation's name as used in policies, such as apigateway:UpdateRestApi. It
// returns "" for a node's own background writes.
func operationName(ctx context.Context) string {
	method, _ := grpc.Method(ctx)
	path, name, ok := strings.Cut(strings.TrimPrefix(method, "/postern."), "/")
	if !ok {
		return ""
	}
	service, _, _ := strings.Cut(path, ".")
	switch service {
	case "admin", "cluster", "sync":
		// Policies refer to all of Postern's own services as "postern".
		service = "postern"
	}
	return service + ":" + name
}

// valueHash returns the SHA-256 of a record's value, or nil if r is nil.
func valueHash(r *statev1.Record) []byte {
	if r == nil {
		return nil
	}
	h := hashers.Get().(*hasher)
	defer hashers.Put(h)
	return h.hash(r)
}

// hasher holds reusable memory for valueHash, which runs twice for each write.
type hasher struct {
	record statev1.Record
	// buffer holds the marshaled value. It is reused only if its capacity is at most maxHashBuffer.
	buffer []byte
}

// maxHashBuffer is the size in bytes of the largest buffer that a hasher keeps for reuse. Nearly all values
// fit, although the largest are several megabytes.
const maxHashBuffer = 64 << 10

var hashers = sync.Pool{New: func() any { return &hasher{} }}

func (h *hasher) hash(r *statev1.Record) []byte {
	h.record.Value = r.GetValue()
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(h.buffer[:0], &h.record)
	h.record.Value = nil
	if err != nil {
		// A value that cannot be marshaled cannot be committed either.
		return nil
	}
	if cap(b) <= maxHashBuffer {
		h.buffer = b
	}
	sum := sha256.Sum256(b)
	return sum[:]
}

func truncateAuditText(s string) string {
	if len(s) > maxAuditText {
		return s[:maxAuditText]
	}
	return s
}
