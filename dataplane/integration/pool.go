package integration

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/internal/netx"
)

// Config configures a Pool.
type Config struct {
	Network netx.Network
	// RootCAs verifies backends; nil means the system's.
	RootCAs *x509.CertPool
	// ClusterCAs returns the certificates of the cluster's CA. They are trusted in addition to RootCAs, but
	// only behind simulated load balancers. It may be nil.
	ClusterCAs func() *x509.CertPool
	// Credentials sign the requests that invoke Lambda functions. They may be empty if the Lambda endpoint
	// does not check signatures.
	Credentials aws.Credentials
	// Relay sends the requests of AWS service integrations. If it is nil, those integrations fail.
	Relay Relay
}

// Pool keeps the connections to all backends.
type Pool struct {
	cfg    Config
	strict *resender
	// insecure is for integrations with tlsConfig.insecureSkipVerification.
	insecure *resender

	certificates certificates
}

// New returns a Pool. It opens no connection before the first call.
func New(cfg Config) *Pool {
	p := &Pool{cfg: cfg}
	p.strict, p.insecure = p.resenders(nil)
	return p
}

// resenders returns two retrying HTTP transports. strict verifies the backend's certificate, and insecure
// does not. Both present the client certificates in shown.
func (p *Pool) resenders(shown []tls.Certificate) (strict, insecure *resender) {
	return p.resender(&tls.Config{MinVersion: tls.VersionTLS12, RootCAs: p.cfg.RootCAs, Certificates: shown}),
		p.resender(&tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, Certificates: shown})
}

const (
	// idleTimeout is how long an idle connection to a backend is kept. It is below the 60 seconds after
	// which common load balancers close an idle connection.
	idleTimeout = 55 * time.Second
	// onceTimeout is the longest that a connection may have been idle and still be reused for a request
	// that must not be retried. Such a request may be lost if the server closes the idle connection just as
	// it is sent. The value is therefore below the shortest idle timeouts of common web servers: 2 s for
	// gunicorn, and 5 s for Node.js and Apache.
	onceTimeout = 500 * time.Millisecond
)

func (p *Pool) resender(cfg *tls.Config) *resender {
	dial := dialer{network: p.cfg.Network, tls: cfg, clusterCAs: p.cfg.ClusterCAs}
	once := transport(dial)
	once.DisableKeepAlives = true
	return &resender{direct: &direct{dial: dial, once: onceTimeout}, again: transport(dial), once: once}
}

func transport(dial dialer) *http.Transport {
	// conns adapts a dial function for net/http. It returns a nil interface, never a typed nil *conn.
	conns := func(dial func(context.Context, string, string) (*conn, error)) func(context.Context, string, string) (net.Conn, error) {
		return func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return c, nil
		}
	}
	return &http.Transport{
		// Ignore proxy variables such as HTTPS_PROXY, and connect to backends directly. Those variables are
		// meant for this machine's own programs, and most backends are in private networks.
		Proxy: nil,
		// The dial's context is not canceled when the request ends.
		DialContext:    conns(dial.plain),
		DialTLSContext: conns(dial.secured),
		// Pass bodies through unchanged, without asking for gzip or decompressing them.
		DisableCompression:     true,
		MaxIdleConns:           maxIdle,
		MaxIdleConnsPerHost:    maxIdlePerHost,
		IdleConnTimeout:        idleTimeout,
		MaxResponseHeaderBytes: maxHead,
		WriteBufferSize:        16 << 10,
		ReadBufferSize:         16 << 10,
		// As on AWS, backends are always called with HTTP/1.1, because the dialer does not offer HTTP/2.
	}
}

// RoundTrip sends a request on the edge's own behalf. It sets no timeout and follows no redirects.
func (p *Pool) RoundTrip(req *http.Request) (*http.Response, error) { return p.strict.RoundTrip(req) }

// Close closes the idle connections.
func (p *Pool) Close() {
	p.strict.close()
	p.insecure.close()
	p.certificates.close()
}

// way returns the HTTP transport for a call. The choice depends on the stage's client certificate and on
// whether the integration skips TLS verification.
func (p *Pool) way(c *Call) (*resender, error) {
	strict, insecure := p.strict, p.insecure
	if c.Certificate != nil {
		own, err := p.of(c.Certificate)
		if err != nil {
			return nil, err
		}
		strict, insecure = own.strict, own.insecure
	}
	if c.Integration.Insecure {
		return insecure, nil
	}
	return strict, nil
}
