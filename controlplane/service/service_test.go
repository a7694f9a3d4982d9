package service_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestCaller(t *testing.T) {
	c := service.CallerOf(context.Background())
	if c.Account != "123456789012" || c.Region != "us-west-2" || c.ARN != "arn:aws:iam::123456789012:user/postern" {
		t.Errorf("default caller %+v", c)
	}
	c = service.CallerOf(servicetest.As(context.Background(), "111122223333", "eu-west-1"))
	if c.Account != "111122223333" || c.Region != "eu-west-1" || c.ARN != "arn:aws:iam::111122223333:user/postern" {
		t.Errorf("caller %+v", c)
	}
}

// counter is a root record that writers add to.
func counter(v *state.View) (*statev1.Record, int) {
	r := v.Get(state.Key{Type: statev1.Type_TYPE_REST_API, Account: "a", Region: "r", ID: "counter"})
	n, _ := strconv.Atoi(r.GetRestApi().GetName())
	return r, n
}

func addOne(v *state.View) *statev1.Txn {
	r, n := counter(v)
	key := state.Key{Type: statev1.Type_TYPE_REST_API, Account: "a", Region: "r", ID: "counter"}
	g := service.GuardAbsent(key)
	if r != nil {
		g = service.GuardUnchanged(r)
	}
	return &statev1.Txn{
		Guards: []*statev1.Guard{g},
		Puts:   []*statev1.Record{{Key: key.Proto(), Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{Name: new(strconv.Itoa(n + 1))}}}},
	}
}

func add(v *state.View) (*statev1.Txn, error) { return addOne(v), nil }

// Writers of the same root record are queued. No writer is refused, and each builds on the previous commit.
func TestWritersOfOneRootQueue(t *testing.T) {
	c := servicetest.NewCluster()
	var proposals atomic.Int64
	c.Before = func() { proposals.Add(1) }
	cfg := service.Config{Cluster: c}.WithDefaults()
	const writers = 50
	var group sync.WaitGroup
	for range writers {
		group.Go(func() {
			if _, err := service.Commit(context.Background(), cfg, add); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if _, n := counter(c.Store.View()); n != writers {
		t.Errorf("counted %d of %d writes", n, writers)
	}
	if n := proposals.Load(); n != writers {
		t.Errorf("%d proposals for %d writes: some collided", n, writers)
	}
	if cfg.Queues() != 0 {
		t.Errorf("%d queues left", cfg.Queues())
	}
}

// counted counts the Views for which a leader would ask the other nodes.
type counted struct {
	*servicetest.Cluster
	reads atomic.Int64
}

func (c *counted) ReadView(ctx context.Context) (*state.View, error) {
	c.reads.Add(1)
	return c.Cluster.ReadView(ctx)
}

// A writer that would wait too long for its turn is refused immediately, without contacting other nodes,
// and is told when to retry. Writers of other resources are not refused.
func TestWritersBeyondPatienceAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &counted{Cluster: servicetest.NewCluster()}
		c.Before = func() { time.Sleep(20 * time.Millisecond) }
		cfg := service.Config{Cluster: c}.WithDefaults()
		write := func() error {
			_, err := service.Commit(context.Background(), cfg, add)
			return err
		}
		var group sync.WaitGroup
		var done, refused atomic.Int64
		for range 2000 {
			group.Go(func() {
				began := time.Now()
				switch err := write(); {
				case err == nil:
					done.Add(1)
					if took := time.Since(began); took > 10*time.Second {
						t.Errorf("a write took %v", took)
					}
				case time.Since(began) > 0:
					t.Errorf("refused after %v: %v", time.Since(began), err)
				default:
					refused.Add(1)
					if e := apierr.FromGRPC(err); e.Kind != apierr.KindTooMany || e.RetryAfter < time.Second {
						t.Errorf("refused with %#v", e)
					}
				}
			})
			time.Sleep(time.Millisecond)
		}
		leave, err := cfg.Enter(context.Background(), state.Key{ID: "another"})
		if err != nil {
			t.Error(err)
		}
		leave()
		group.Wait()
		if _, n := counter(c.Store.View()); int64(n) != done.Load() || refused.Load() == 0 || done.Load() < 150 {
			t.Errorf("%d writes, %d acknowledged, %d refused", n, done.Load(), refused.Load())
		}
		if err := write(); err != nil {
			t.Errorf("after the load: %v", err)
		}
		if n := c.reads.Load(); n != 0 {
			t.Errorf("%d confirmations", n)
		}
	})
}

func TestRefusedGuardsAreRetried(t *testing.T) {
	for _, c := range []struct {
		name   string
		rivals int // writes of another node that are committed in between
		err    string
	}{
		{"one rival", 1, ""},
		{"as many as it takes", service.MaxAttempts - 1, ""},
		{"one more", service.MaxAttempts, "Unable to complete operation due to concurrent modification. Please try again later."},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testRivals(t, c.rivals, c.err) })
		})
	}
}

func testRivals(t *testing.T, rivals int, refusal string) {
	cluster := servicetest.NewCluster()
	left := rivals
	cluster.Before = func() {
		if left > 0 {
			left--
			cluster.Apply(addOne(cluster.Store.View()))
		}
	}
	cfg := service.Config{Cluster: cluster}.WithDefaults()
	ctx, headers := servicetest.WithHeaders(context.Background())
	answer, err := service.Change(ctx, cfg, &apigatewayv1.Empty{}, func(v *state.View, _ service.Caller) (*service.Decision[*apigatewayv1.Empty], error) {
		return service.NewDecision(addOne(v), &apigatewayv1.Empty{}), nil
	})
	_, n := counter(cluster.Store.View())
	if refusal != "" {
		servicetest.WantError(t, err, apierr.KindConflict, refusal)
		if n != rivals {
			t.Errorf("counted %d", n)
		}
		return
	}
	if err != nil || n != rivals+1 {
		t.Fatalf("counted %d, error %v", n, err)
	}
	if want := cluster.Store.View().Index(); answer == nil || headers.Get("x-postern-version")[0] != fmt.Sprint(want) {
		t.Errorf("answer %v, version %v, want %d", answer, headers.Get("x-postern-version"), want)
	}
}

func TestCommitWithoutChange(t *testing.T) {
	c := servicetest.NewCluster()
	c.Before = func() { t.Error("proposed") }
	cfg := service.Config{Cluster: c}.WithDefaults()
	if index, err := service.Commit(context.Background(), cfg, func(*state.View) (*statev1.Txn, error) { return nil, nil }); index != 0 || err != nil {
		t.Errorf("index %d, error %v", index, err)
	}
	wrong := errors.New("wrong")
	if _, err := service.Commit(context.Background(), cfg, func(*state.View) (*statev1.Txn, error) { return nil, wrong }); !errors.Is(err, wrong) {
		t.Errorf("error %v", err)
	}
}

func TestWriteEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := servicetest.NewCluster()
		cfg := service.Config{Cluster: c}.WithDefaults()
		leave, err := cfg.Enter(context.Background(), state.KeyOf(addOne(c.Store.View()).Guards[0].Key))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, err := service.Commit(ctx, cfg, add); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		leave()
		if cfg.Queues() != 0 {
			t.Error("queue left")
		}
	})
}

func TestView(t *testing.T) {
	c := servicetest.NewCluster()
	c.Put(t)
	cfg := service.Config{Cluster: c}.WithDefaults()
	read := func(pairs ...string) (*state.View, error) {
		return service.ReadView(metadata.NewIncomingContext(context.Background(), metadata.Pairs(pairs...)), cfg)
	}
	for _, pairs := range [][]string{nil, {"x-postern-consistency", "stale"}, {"x-postern-min-index", "1"}, {"x-postern-consistency", "stale", "x-postern-min-index", "1"}} {
		if v, err := read(pairs...); err != nil || v.Index() != 1 {
			t.Errorf("%v: index %v, error %v", pairs, v, err)
		}
	}
	_, err := read("x-postern-min-index", "x")
	servicetest.WantError(t, err, apierr.KindInvalid, "Invalid x-postern-min-index: x")

	// A read waits for a View that does not exist yet.
	waited := make(chan uint64)
	go func() {
		v, err := read("x-postern-consistency", "stale", "x-postern-min-index", "2")
		if err != nil {
			t.Error(err)
		}
		waited <- v.Index()
	}()
	c.Put(t)
	if index := <-waited; index != 2 {
		t.Errorf("index %d", index)
	}
}

// leaderless is a node without a leader.
type leaderless struct{ *servicetest.Cluster }

var errNoLeader = errors.New("no leader")

func (leaderless) ReadView(context.Context) (*state.View, error) { return nil, errNoLeader }

// A node that restarts without the other nodes has applied nothing yet. It must not serve its empty state,
// even to a stale read.
func TestStaleViewOfANodeThatKnowsNothing(t *testing.T) {
	c := servicetest.NewCluster()
	cfg := service.Config{Cluster: leaderless{c}}.WithDefaults()
	ctx := metadata.NewIncomingContext(context.Background(), metadata.Pairs("x-postern-consistency", "stale"))
	if v, err := service.ReadView(ctx, cfg); !errors.Is(err, errNoLeader) {
		t.Errorf("got %v, %v; want that there is no leader", v, err)
	}
	c.Put(t)
	if v, err := service.ReadView(ctx, cfg); err != nil || v.Index() != 1 {
		t.Errorf("got %v, %v; want version 1", v, err)
	}
}

func TestIDs(t *testing.T) {
	cfg := service.Config{}.WithDefaults()
	for _, c := range []struct{ id, pattern string }{
		{cfg.RandomAlphanumeric(10), `^[a-z0-9]{10}$`},
		{cfg.NewEC2ID("vpce"), `^vpce-0[0-9a-f]{16}$`},
	} {
		if !regexp.MustCompile(c.pattern).MatchString(c.id) {
			t.Errorf("%q does not match %s", c.id, c.pattern)
		}
	}
}

func TestWarnings(t *testing.T) {
	ctx, headers := servicetest.WithHeaders(context.Background())
	var many []string
	for i := range 25 {
		many = append(many, fmt.Sprintf("%d: a\nb \u00e9 %s", i, strings.Repeat("x", 400)))
	}
	warned := func(*state.View, service.Caller) (*service.Decision[*apigatewayv1.Empty], error) {
		return service.NewDecision(nil, &apigatewayv1.Empty{}, many...), nil
	}
	if _, err := service.Change(ctx, service.Config{Cluster: servicetest.NewCluster()}.WithDefaults(), &apigatewayv1.Empty{}, warned); err != nil {
		t.Fatal(err)
	}
	got := headers.Get("x-postern-warning")
	if len(got) != 21 || got[20] != "and 5 more" {
		t.Errorf("%d warnings, the last is %q", len(got), got[len(got)-1])
	}
	if !strings.HasPrefix(got[0], "0: a b ? xxx") || len(got[0]) != 300 || !strings.HasSuffix(got[0], "...") {
		t.Errorf("warning %q", got[0])
	}
}
