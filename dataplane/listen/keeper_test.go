package listen

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/pki"
)

// Too many regions for one certificate must not affect the regions that fit.
func TestKeeperOfTooManyRegions(t *testing.T) {
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	k, err := NewKeeper(KeeperConfig{
		Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
		Sign: func(_ context.Context, csr []byte) ([][]byte, error) { return ca.SignServing(csr, nil, nil) },
	})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 2 * maxRegions {
		k.Cover(fmt.Sprintf("made-up-%d", i))
	}
	if err := k.renew(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !k.complete() || k.cert.Leaf.VerifyHostname("a.execute-api."+DefaultRegion+".amazonaws.com") != nil {
		t.Error("the default region is not covered")
	}
}

func TestKeeper(t *testing.T) {
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var signed atomic.Int64
	var away atomic.Bool
	cfg := KeeperConfig{
		Dir: dir, Regions: []string{"us-west-2"}, Logger: slog.New(slog.DiscardHandler),
		Sign: func(_ context.Context, csr []byte) ([][]byte, error) {
			if away.Load() {
				return nil, errors.New("control plane is away")
			}
			signed.Add(1)
			return ca.SignServing(csr, nil, nil)
		},
	}
	run := func() (*Keeper, func()) {
		k, err := NewKeeper(cfg)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- k.Run(ctx) }()
		return k, func() {
			cancel()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	}
	covers := func(k *Keeper, host string) error {
		cert, err := k.forName(t.Context(), host)
		if err != nil {
			return err
		}
		return cert.Leaf.VerifyHostname(host)
	}
	const west, ireland = "a.execute-api.us-west-2.amazonaws.com", "vpce-1.execute-api.eu-west-1.vpce.amazonaws.com"
	k, stop := run()
	if err := covers(k, west); err != nil {
		t.Error(err)
	}
	k.Cover("eu-west-1")
	if err := covers(k, ireland); err != nil { // the handshake waits for it
		t.Error(err)
	}
	n := signed.Load()
	k.Cover("eu-west-1")
	if err := covers(k, ireland); err != nil || signed.Load() != n {
		t.Errorf("a known region was signed again, or %v", err)
	}
	stop()

	// Guarantee 7: after a restart without a control plane the edge serves.
	away.Store(true)
	k, stop = run()
	defer stop()
	if err := k.Ready(); err != nil {
		t.Error(err)
	}
	if err := errors.Join(covers(k, west), covers(k, ireland)); err != nil {
		t.Error(err)
	}
}

// An edge is not ready while clients would reject its certificate because a clock was wrong at signing
// time. The edge replaces the certificate once the clock is right.
func TestKeeperAfterWrongClock(t *testing.T) {
	t.Cleanup(func() { clock.Adjust(0, 1) })
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	cfg := KeeperConfig{
		Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
		Sign: func(_ context.Context, csr []byte) ([][]byte, error) {
			return ca.SignServing(csr, nil, func(string) bool { return true })
		},
	}
	for _, jump := range []time.Duration{5 * time.Hour, -100 * 24 * time.Hour} {
		k, err := NewKeeper(cfg)
		if err != nil {
			t.Fatal(err)
		}
		k.Serve([]string{"api.example.com"})
		renew := func() {
			t.Helper()
			if err := errors.Join(k.renew(t.Context()), k.renewDomains(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		clock.Adjust(jump, 1)
		renew()
		if err := k.Ready(); err != nil {
			t.Errorf("with a clock that is wrong by %v everywhere: %v", jump, err)
		}
		clock.Adjust(0, 1)
		if k.Ready() == nil {
			t.Errorf("ready with a certificate that was signed %v from now", jump)
		}
		if k, err = NewKeeper(cfg); err != nil { // a restart alone doesn't help
			t.Fatal(err)
		}
		if k.Ready() == nil {
			t.Errorf("ready after a restart with a certificate that was signed %v from now", jump)
		}
		k.Serve([]string{"api.example.com"})
		renew()
		if err := k.Ready(); err != nil {
			t.Error(err)
		}
		if err := pki.Valid(k.ForDomain(t.Context(), "api.example.com").Leaf, time.Now()); err != nil {
			t.Error(err)
		}
	}
}
