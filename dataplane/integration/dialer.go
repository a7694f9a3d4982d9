package integration

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/netx"
)

// dialer opens connections to backends. A connection may outlive the call for which it was
// opened.
type dialer struct {
	network netx.Network
	tls     *tls.Config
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
	own := d.tls.Clone()
	own.ServerName = name
	if l != nil && l.paths != nil && d.clusterCAs != nil && !own.InsecureSkipVerify {
		trustAlso(own, d.clusterCAs())
	}
	if err := c.secure(ctx, own); err != nil {
		_ = c.Close()
		err = fmt.Errorf("TLS handshake with %s: %w", name, err)
		if l != nil {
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
	return newConn(raw), nil
}

// trustAlso makes a client accept the certificates that more has signed, besides those that its RootCAs have.
func trustAlso(config *tls.Config, more *x509.CertPool) {
	// The default verification knows only one pool, so VerifyConnection replaces it.
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{DNSName: config.ServerName, Roots: more, Intermediates: x509.NewCertPool()}
		for _, c := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(c)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
			options.Roots = config.RootCAs
			_, err = state.PeerCertificates[0].Verify(options)
		}
		return err
	}
}
