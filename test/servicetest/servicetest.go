// Package servicetest provides helpers for the tests of all services: an
// in-memory cluster, request contexts, checks of responses, and a Lab for VPCs.
// It imports no service; the test supplies its own.
package servicetest

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Cluster is a single-node cluster that applies transactions directly to a real
// store. It encodes and decodes each transaction, as a log entry would be, so
// records that a service modifies after proposing them do not reach the store.
type Cluster struct {
	Store *state.Store

	mu    sync.Mutex
	index uint64
	// Before, if set, is called at the start of each Propose, to simulate a
	// concurrent writer.
	Before func()
}

// NewCluster returns a cluster without records.
func NewCluster() *Cluster { return &Cluster{Store: state.New()} }

// ReadView implements service.Cluster.
func (c *Cluster) ReadView(context.Context) (*state.View, error) { return c.Store.View(), nil }

// WriteView implements service.Cluster.
func (c *Cluster) WriteView(ctx context.Context) (*state.View, func(context.Context) context.Context, error) {
	return c.Store.View(), func(context.Context) context.Context { return ctx }, nil
}

// StaleView implements service.Cluster.
func (c *Cluster) StaleView() *state.View { return c.Store.View() }

// WaitIndex implements service.Cluster.
func (c *Cluster) WaitIndex(ctx context.Context, index uint64) (*state.View, error) {
	for {
		next := c.Store.Watch()
		if v := c.Store.View(); v.Index() >= index {
			return v, nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Propose implements service.Cluster.
func (c *Cluster) Propose(_ context.Context, txn *statev1.Txn) (state.Result, error) {
	if c.Before != nil {
		c.Before()
	}
	if err := state.ValidateTxn(txn); err != nil {
		return state.Result{}, err
	}
	b, err := proto.Marshal(txn)
	if err != nil {
		return state.Result{}, err
	}
	decoded := &statev1.Txn{}
	if err := proto.Unmarshal(b, decoded); err != nil {
		return state.Result{}, err
	}
	return c.Apply(decoded), nil
}

// Apply commits a transaction directly, like a concurrent write of another node.
func (c *Cluster) Apply(txn *statev1.Txn) state.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	return c.Store.Apply(c.index, []*statev1.Txn{txn})[0]
}

// Put writes records without any service's validation.
func (c *Cluster) Put(t *testing.T, records ...*statev1.Record) {
	t.Helper()
	if _, err := c.Propose(context.Background(), &statev1.Txn{Puts: records}); err != nil {
		t.Fatal(err)
	}
}

// As returns the context of a request from an account to a region.
func As(ctx context.Context, account, region string) context.Context {
	return metadata.NewIncomingContext(ctx, metadata.Pairs("x-postern-account", account, "x-postern-region", region))
}

// WantError checks an error's kind and message.
func WantError(t *testing.T, err error, kind apierr.Kind, message string) {
	t.Helper()
	var e *apierr.Error
	if !errors.As(err, &e) {
		t.Fatalf("error %v, want %s: %s", err, kind, message)
	}
	if e.Kind != kind || e.Message != message {
		t.Errorf("error %s: %s\nwant  %s: %s", e.Kind, e.Message, kind, message)
	}
}

// Headers collects the headers that a handler sends.
type Headers struct {
	metadata.MD
	// Called is the full name of the gRPC method. Set it only if the handler needs it.
	Called string
}

// Method implements grpc.ServerTransportStream.
func (h *Headers) Method() string { return h.Called }

// SetHeader implements grpc.ServerTransportStream.
func (h *Headers) SetHeader(md metadata.MD) error { h.MD = metadata.Join(h.MD, md); return nil }

// SendHeader implements grpc.ServerTransportStream.
func (h *Headers) SendHeader(md metadata.MD) error { return h.SetHeader(md) }

// SetTrailer implements grpc.ServerTransportStream.
func (h *Headers) SetTrailer(metadata.MD) error { return nil }

// WithHeaders returns a context that collects the response headers of calls made with it.
func WithHeaders(ctx context.Context) (context.Context, *Headers) {
	h := &Headers{}
	return grpc.NewContextWithServerTransportStream(ctx, h), h
}

// Diff returns the difference between two messages, or "" if they are equal.
func Diff(want, have proto.Message) string {
	return cmp.Diff(want, have, protocmp.Transform())
}

// OpenToAll is a policy that causes a warning on a private API: it allows
// access from every endpoint.
const OpenToAll = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}}`

// WantWarnings runs a call and checks that it returns one warning per word, in
// order, each containing its word.
func WantWarnings(t *testing.T, ctx context.Context, call func(context.Context) error, words ...string) {
	t.Helper()
	headers := &Headers{}
	if err := call(grpc.NewContextWithServerTransportStream(ctx, headers)); err != nil {
		t.Error(err)
		return
	}
	got := headers.Get("x-postern-warning")
	if len(got) != len(words) {
		t.Errorf("%d warnings, want %d: %q", len(got), len(words), got)
		return
	}
	for i, word := range words {
		if !strings.HasPrefix(got[i], "policy document: ") || !strings.Contains(got[i], word) {
			t.Errorf("warning %q, want one on %s", got[i], word)
		}
	}
}

// Keyring returns a new keyring.
func Keyring(t testing.TB) *pki.Keyring {
	t.Helper()
	k, err := pki.LoadOrCreateKeyring(filepath.Join(t.TempDir(), "sealing.key"))
	if err != nil {
		t.Fatal(err)
	}
	return k
}
