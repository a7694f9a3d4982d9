// Package posterntest runs a whole Postern cluster inside a Go test process. It uses free ports on this
// machine and needs no installation. A Cluster is safe for concurrent use.
package posterntest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/internal/channel"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Cluster is a running cluster.
type Cluster struct {
	// URL is the endpoint URL for AWS clients of all services. Any region and any secret key are accepted.
	URL string
	// Addresses holds the cluster's other addresses, as in the ready file of `postern dev`.
	Addresses local.Addresses

	accounts atomic.Int64
	roots    *x509.CertPool
	stop     context.CancelFunc
	ended    chan error
}

// Options configures a cluster. The zero value gives the cluster of the functions Start and New.
type Options struct {
	// Strict makes the cluster enforce the AWS rules that otherwise cause only warnings, like `postern dev --strict`.
	Strict bool
}

// Start runs a cluster with the default options until the test ends.
func Start(t testing.TB) *Cluster {
	t.Helper()
	return Options{}.Start(t)
}

// Start runs a cluster until the test ends.
func (o Options) Start(t testing.TB) *Cluster {
	t.Helper()
	c, err := o.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// New starts a cluster with the default options. See Options.New.
func New() (*Cluster, error) { return Options{}.New() }

// New starts a cluster that runs until Close, for example to share among all tests of a package. DNS
// changes propagate instantly.
func (o Options) New() (*Cluster, error) {
	cluster, err := local.New(local.Config{DefaultProfile: "instant", Settings: &adminv1.Settings{Strict: &o.Strict}})
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &Cluster{roots: x509.NewCertPool(), stop: stop, ended: make(chan error, 1)}
	go func() { c.ended <- cluster.Run(ctx) }()
	select {
	case <-cluster.Ready():
	case err := <-c.ended:
		stop()
		return nil, fmt.Errorf("start a cluster: %w", err)
	}
	c.Addresses = cluster.Addresses()
	c.URL = "http://" + c.Addresses.API
	ca, err := os.ReadFile(c.Addresses.CA)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	c.roots.AppendCertsFromPEM(ca)
	return c, nil
}

// Close stops the cluster and removes its data.
func (c *Cluster) Close() error {
	c.stop()
	return <-c.ended
}

// Account returns the access key ID of a fresh account, so that tests which share a cluster don't interfere
// with each other. The same string is the account's ID.
func (c *Cluster) Account() string { return fmt.Sprintf("%012d", 200_000_000_000+c.accounts.Add(1)) }

// Client returns an HTTP client whose requests come from the VPC with the given ID. If vpc is "internet",
// they come from outside all VPCs.
func (c *Cluster) Client(vpc string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		Proxy:           http.ProxyURL(&url.URL{Scheme: "http", User: url.User(vpc), Host: c.Addresses.Proxy}),
		TLSClientConfig: &tls.Config{RootCAs: c.roots},
	}}
}

// Wait blocks until all edges (gateway servers) and DNS servers have applied every change made so far.
func (c *Cluster) Wait(ctx context.Context) error {
	conn, err := channel.ToCluster("passthrough:///"+c.Addresses.API, insecure.NewCredentials())
	if err != nil {
		return err
	}
	defer conn.Close()
	stream, err := adminv1.NewAdminClient(conn).Wait(ctx, &adminv1.WaitRequest{})
	for err == nil {
		var m *adminv1.WaitResponse
		if m, err = stream.Recv(); m.GetReached() {
			return nil
		} else if m.GetDone() {
			return fmt.Errorf("a place refused version %d: %v", m.GetIndex(), m.GetBlocking())
		}
	}
	return fmt.Errorf("wait for the latest version: %w", err)
}
