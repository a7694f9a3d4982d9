package integration

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"sync"
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// identified holds the connections that present one client certificate. They are pooled separately, because
// a backend attributes every request on a connection to that connection's certificate.
type identified struct {
	transports
	used time.Time
}

// certificates holds the connection pools for all client certificates.
type certificates struct {
	mu  sync.Mutex
	all map[string]*identified
}

// forgotten is how long after its last use a certificate's pool can be dropped. By then all its connections
// are closed.
const forgotten = 2 * idleTimeout

// of returns the connections for a certificate.
func (p *Pool) of(m *edgev1.ClientCertificate) (*identified, error) {
	c := &p.certificates
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if known := c.all[string(m.GetCertificate())]; known != nil {
		known.used = now
		return known, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(m.GetPrivateKey())
	if err != nil {
		return nil, fmt.Errorf("the stage's client certificate: %w", err)
	}
	shown := []tls.Certificate{{Certificate: [][]byte{m.GetCertificate()}, PrivateKey: key}}
	made := &identified{transports: p.newTransports(shown), used: now}
	for der, other := range c.all {
		if now.Sub(other.used) > forgotten {
			delete(c.all, der)
		}
	}
	if c.all == nil {
		c.all = make(map[string]*identified)
	}
	c.all[string(m.GetCertificate())] = made
	return made, nil
}

// close closes the idle connections.
func (c *certificates) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range c.all {
		i.closeIdle()
	}
}
