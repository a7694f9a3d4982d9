package listen

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/stall"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/internal/sched"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// KeeperConfig configures a Keeper.
type KeeperConfig struct {
	// Dir is the edge's data folder. If it is empty, the key and the certificates stay in memory.
	Dir string
	// Faults holds the faults of the disk that contains Dir. It may be nil.
	Faults *fault.Set
	// Sign sends a certificate request (PKCS #10, DER) to the cluster's CA and
	// returns the signed chain, leaf first.
	Sign func(ctx context.Context, csr []byte) ([][]byte, error)
	// Issuer returns the name of the current CA. A certificate from any other CA is replaced. Nil means
	// that the CA never changes.
	Issuer func() string
	// Regions lists the regions that the first certificate covers. Empty means DefaultRegion.
	Regions []string
	Logger  *slog.Logger
}

// DefaultRegion is the region for requests that don't specify one. The first certificate already covers it,
// so the first API in this region need not wait for a new certificate.
const DefaultRegion = "us-west-2"

// Keeper obtains and renews an edge's TLS certificates: one for the API host names of all regions that the
// edge serves, and one for each custom domain name. The private key is created on the edge and never leaves
// it. The certificates are stored on disk, so that the edge can serve after a restart even if the control
// plane is unavailable.
type Keeper struct {
	cfg  KeeperConfig
	log  *slog.Logger
	key  *ecdsa.PrivateKey
	wake chan struct{}
	// disk keeps a hung disk from holding up new certificates.
	disk stall.Guard

	mu sync.Mutex
	// regions is the set of regions that the certificate must cover.
	regions map[string]bool
	cert    *tls.Certificate
	domains map[string]*tls.Certificate // by domain name; nil while it is being signed
	// served is true once Serve has supplied the list of custom domain names. Until then, no certificate
	// files are deleted.
	served  bool
	changed chan struct{} // closed when cert or domains change
}

const (
	// maxRegions is how many regions fit into one certificate: the CA signs up to
	// 256 names, two per region. AWS has fewer than forty regions.
	maxRegions = 128
	// handshakeWait is how long a handshake waits for a certificate that is being
	// signed.
	handshakeWait = 3 * time.Second
	// signTimeout limits one attempt to get a certificate signed. retryMin and retryMax are the shortest
	// and the longest delay between attempts.
	signTimeout = 2 * time.Minute
	retryMin    = 100 * time.Millisecond
	retryMax    = 10 * time.Second
	// lookEvery is how often the validity of the certificates is checked, in case the clock has been
	// corrected.
	lookEvery = 5 * time.Second
	// gatherTime is a short delay before a signing request, so that regions that are added together share
	// one request.
	gatherTime = 5 * time.Millisecond
)

// NewKeeper loads the key and the certificate from disk, or creates a key.
func NewKeeper(cfg KeeperConfig) (*Keeper, error) {
	if cfg.Sign == nil || cfg.Logger == nil {
		return nil, errors.New("listen: Sign and Logger are required")
	}
	key, err := servingKey(cfg.Dir)
	if err != nil {
		return nil, err
	}
	k := &Keeper{
		cfg: cfg, log: cfg.Logger.With("component", "keeper"), key: key,
		wake: make(chan struct{}, 1), regions: map[string]bool{}, domains: map[string]*tls.Certificate{}, changed: make(chan struct{}),
	}
	chain, err := k.loadChain(k.chainFile())
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		// Not fatal: a new certificate is requested.
		k.log.Warn("can't use the serving certificate on disk; requesting a new one", "error", err)
	case key.PublicKey.Equal(chain[0].PublicKey):
		k.cert = k.certificate(chain)
	}
	if len(cfg.Regions) == 0 {
		k.regions[DefaultRegion] = true
	}
	for _, r := range cfg.Regions {
		k.regions[r] = true
	}
	k.wake <- struct{}{}
	return k, nil
}

func servingKey(dir string) (*ecdsa.PrivateKey, error) {
	if dir == "" {
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the edge's directory: %w", err)
	}
	key, err := pki.LoadOrCreateKey(filepath.Join(dir, "serving.key"))
	if err != nil {
		return nil, fmt.Errorf("%w: delete the file, and the edge creates another key", err)
	}
	return key, nil
}

func (k *Keeper) loadChain(file string) ([]*x509.Certificate, error) {
	if k.cfg.Dir == "" {
		return nil, fs.ErrNotExist
	}
	return pki.LoadChain(file)
}

func (k *Keeper) saveChain(file string, chain [][]byte) error {
	if k.cfg.Dir == "" {
		return nil
	}
	return k.disk.Do(func() error {
		k.cfg.Faults.Disk(fault.Modify)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		return pki.SaveChain(file, chain)
	})
}

func (k *Keeper) chainFile() string { return filepath.Join(k.cfg.Dir, "serving.pem") }

func (k *Keeper) certificate(chain []*x509.Certificate) *tls.Certificate {
	c := &tls.Certificate{PrivateKey: k.key, Leaf: chain[0]}
	for _, cert := range chain {
		c.Certificate = append(c.Certificate, cert.Raw)
	}
	return c
}

// Cover adds a region to the set that the certificate must cover.
func (k *Keeper) Cover(region string) {
	k.mu.Lock()
	known := region == "" || k.regions[region]
	full := !known && len(k.regions) >= maxRegions
	if !known && !full {
		k.regions[region] = true
	}
	k.mu.Unlock()
	if full {
		// The certificate already has as many names as the CA allows. Skip this region, because otherwise
		// the CA would refuse the whole certificate and break the existing regions too.
		k.log.Debug("serving certificate can't cover another region", "region", region)
		return
	}
	if !known {
		k.awake()
	}
}

// awake wakes Run to check which certificates must be signed.
func (k *Keeper) awake() { sched.Signal(k.wake) }

// Ready returns an error unless there is a serving certificate that is valid now.
func (k *Keeper) Ready() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cert == nil {
		return errors.New("no serving certificate yet")
	}
	return pki.Valid(k.cert.Leaf, clock.Now())
}

// ends returns the certificate's expiry in Unix time, or 0 if there is no certificate.
func (k *Keeper) ends() int64 {
	if k == nil {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cert == nil {
		return 0
	}
	return k.cert.Leaf.NotAfter.Unix()
}

// Certificate implements tls.Config.GetCertificate. If the certificate for the requested server name is
// still being signed, it waits up to 3 seconds.
func (k *Keeper) Certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	return k.forName(hello.Context(), hello.ServerName)
}

func (k *Keeper) forName(ctx context.Context, name string) (*tls.Certificate, error) {
	deadline := time.NewTimer(handshakeWait)
	defer deadline.Stop()
	for {
		k.mu.Lock()
		cert := k.cert
		changed := k.changed
		complete := k.complete()
		k.mu.Unlock()
		if cert != nil && (complete || name == "" || cert.Leaf.VerifyHostname(name) == nil) {
			return cert, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-deadline.C:
			if cert == nil {
				return nil, errors.New("no serving certificate yet")
			}
			return cert, nil
		}
	}
}

// names returns the DNS names that the certificate has to cover. The caller
// holds mu.
func (k *Keeper) names() []string {
	return pki.ServingNames(slices.Collect(maps.Keys(k.regions)))
}

// complete reports whether the certificate covers all regions. The caller holds mu.
func (k *Keeper) complete() bool {
	if k.cert == nil {
		return false
	}
	for r := range k.regions {
		for _, name := range pki.ServingNames([]string{r}) {
			if !slices.Contains(k.cert.Leaf.DNSNames, name) {
				return false
			}
		}
	}
	return true
}

// due reports whether a certificate has to be requested.
func (k *Keeper) due(c *tls.Certificate) bool {
	return c == nil || pki.Due(c.Leaf, clock.Now()) || k.cfg.Issuer != nil && c.Leaf.Issuer.CommonName != k.cfg.Issuer()
}

// Certificates returns the serving certificates.
func (k *Keeper) Certificates() (list []*syncv1.Certificate) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.cert != nil {
		list = append(list, pki.Describe(pki.KindServing, k.chainFile(), k.cert.Leaf))
	}
	for _, name := range slices.Sorted(maps.Keys(k.domains)) {
		if c := k.domains[name]; c != nil {
			list = append(list, pki.Describe(pki.KindServing, filepath.Join(k.domainFolder(), domainFile(name)), c.Leaf))
		}
	}
	return list
}

// Run requests a new certificate whenever a region or a domain name is added or a current
// one is about to expire, until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	retry := time.NewTimer(0)
	retry.Stop()
	pause := retryMin
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.wake:
			if !sched.Sleep(ctx, gatherTime) {
				return nil
			}
		case <-look.C:
		case <-retry.C:
		}
		if err := errors.Join(k.renew(ctx), k.renewDomains(ctx)); err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if pause == retryMin {
				k.log.Info("serving certificate could not be signed; retrying", "error", err)
			}
			retry.Reset(pause/2 + mathrand.N(pause))
			pause = min(2*pause, retryMax)
			continue
		}
		pause = retryMin
	}
}

func (k *Keeper) renew(ctx context.Context) error {
	k.mu.Lock()
	old := k.cert
	complete := k.complete()
	names := k.names()
	k.mu.Unlock()
	if len(names) == 0 || complete && !k.due(old) {
		return nil
	}
	cert, err := k.request(ctx, names)
	if err != nil {
		return err
	}
	// If the new certificate seems invalid, keep the old one, provided that the old one is still valid and
	// covers all regions. Otherwise use the new one anyway, because it may only seem invalid due to this
	// edge's clock. A certificate that seems invalid is requested again soon.
	if err := pki.Valid(cert.Leaf, clock.Now()); err != nil && complete && pki.Valid(old.Leaf, clock.Now()) == nil {
		return err
	}
	k.mu.Lock()
	k.cert = cert
	k.tell()
	k.mu.Unlock()
	if err := k.saveChain(k.chainFile(), cert.Certificate); err != nil {
		k.log.Warn("can't save the serving certificate", "error", err)
	}
	k.log.Info("serving certificate signed", "names", strings.Join(names, " "))
	return nil
}

// tell wakes the handshakes that wait for a certificate. The caller holds mu.
func (k *Keeper) tell() {
	close(k.changed)
	k.changed = make(chan struct{})
}

// request asks the CA to sign a certificate for the DNS names.
func (k *Keeper) request(ctx context.Context, names []string) (*tls.Certificate, error) {
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: names}, k.key)
	if err != nil {
		return nil, fmt.Errorf("create certificate request: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()
	ders, err := k.cfg.Sign(ctx, csr)
	if err != nil {
		return nil, fmt.Errorf("sign certificate: %w", err)
	}
	var chain []*x509.Certificate
	for _, der := range ders {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("parse signed certificate: %w", err)
		}
		chain = append(chain, c)
	}
	if len(chain) == 0 || !k.key.PublicKey.Equal(chain[0].PublicKey) {
		return nil, errors.New("signed certificate does not match the edge's key")
	}
	return k.certificate(chain), nil
}
