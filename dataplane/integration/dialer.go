package integration

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/backendtls"
	"github.com/posternhq/postern/internal/netx"
)

// dialer opens connections to backends. A connection may outlive the call for which it was
// opened.
type dialer struct {
	network netx.Network
	// certificates are presented to backends that ask for one.
	certificates []tls.Certificate
	verifier     backendtls.Verifier
	// clusterCAs is Config.ClusterCAs.
	clusterCAs func() *x509.CertPool
}

func (d dialer) plain(ctx context.Context, network, address string) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, mapping.MaxTimeout)
	defer cancel()
	opts, _ := dialOptions(ctx, "")
	return d.dial(ctx, network, address, opts)
}

func (d dialer) secured(ctx context.Context, network, address string) (*conn, error) {
	ctx, cancel := context.WithTimeout(ctx, mapping.MaxTimeout)
	defer cancel()
	l := linkOf(ctx)
	if l != nil {
		// A load balancer may accept a connection and then fail to reach its target, so the handshake counts
		// as part of connecting.
		ctx, cancel = context.WithTimeout(ctx, linkTimeout)
		defer cancel()
	}
	host, _, _ := net.SplitHostPort(address)
	opts, name := dialOptions(ctx, host)
	c, err := d.dial(ctx, network, address, opts)
	if err != nil {
		return nil, err
	}
	if err := c.secure(ctx, d.tlsConfig(name, l)); err != nil {
		_ = c.Close()
		err = fmt.Errorf("TLS handshake with %s: %w", name, err)
		if l != nil && !errors.Is(err, errLink) {
			err = fmt.Errorf("%w: %w", errLink, err)
		}
		return nil, err
	}
	return c, nil
}

func (d dialer) dial(ctx context.Context, network, address string, opts []netx.Option) (*conn, error) {
	var raw net.Conn
	var err error
	if l := linkOf(ctx); l != nil {
		raw, err = l.dial(ctx, d.network, network)
	} else {
		raw, err = d.network.Dial(ctx, network, address, opts...)
	}
	if err != nil {
		return nil, err
	}
	c := newConn(raw)
	if linkOf(ctx) != nil {
		c.resetUnlessFinished()
	}
	return c, nil
}

// tlsConfig returns the configuration for a handshake with a host. l is the VPC link that leads there, or nil.
func (d dialer) tlsConfig(host string, l *link) *tls.Config {
	verifier := d.verifier
	verifier.Host = host
	// The cluster's CA stands for Amazon's behind a simulated load balancer, and for the cluster's own APIs.
	// If any CA will do, it is a known root.
	if d.clusterCAs != nil && (verifier.Insecure || l != nil && (l.paths != nil || l.ownAPI)) {
		verifier.ClusterCAs = d.clusterCAs()
	}
	return &tls.Config{
		MinVersion:   tls.VersionTLS12,
		ServerName:   host,
		Certificates: d.certificates,
		// VerifyConnection replaces the default verification.
		InsecureSkipVerify: true,
		VerifyConnection:   func(s tls.ConnectionState) error { return verifier.VerifyChain(s.PeerCertificates) },
	}
}
