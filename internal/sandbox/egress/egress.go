// Package egress keeps a command's calls away from AWS, while its downloads keep working.
//
// The command gets an HTTP proxy. On Linux, its connections are intercepted as well, which covers programs that ignore
// the proxy or have another one. Either way, the host name decides (host.go). A connection to one of AWS's hosts ends
// in this process, which passes each request to the cluster, downloads the file, or refuses (request.go). All other
// connections are relayed without being decrypted.
package egress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/pki/memoryca"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// Config configures a Guard.
type Config struct {
	// Endpoint is the URL of the cluster's AWS-compatible API.
	Endpoint string
	// Environment is the user's environment, which may name a proxy and certificates.
	Environment []string
	// AllowedHosts lists the hosts of AWS that the command may reach.
	AllowedHosts []string
	// ProxyOnly turns interception off.
	ProxyOnly bool
	// Log receives notes for the user.
	Log io.Writer
}

// Guard serves the connections of a command.
type Guard struct {
	config   Config
	endpoint *url.URL
	ca       *memoryca.CA
	trust    *vpcclient.Trust
	internet *internet
	cluster  *http.Transport
	server   *http.Server
	// address is the proxy's address.
	address     string
	connections intercept.Config
	// inBackground runs a function whose context ends with Close, which waits for the function.
	inBackground func(func(context.Context))
	stop         func()

	mu      sync.Mutex
	noted   map[string]bool
	problem error
}

// connectTimeout limits each step of setting up a connection.
const connectTimeout = 30 * time.Second

// Listen starts a Guard. The caller must call Close.
func Listen(config Config) (_ *Guard, err error) {
	g := &Guard{config: config, noted: map[string]bool{}, cluster: &http.Transport{DisableCompression: true}}
	if g.endpoint, err = url.Parse(config.Endpoint); err != nil {
		return nil, err
	}
	if g.ca, err = memoryca.New("Postern CA for one check"); err != nil {
		return nil, err
	}
	if g.trust, err = vpcclient.NewTrust(g.ca.PEM(), config.Environment); err != nil {
		return nil, err
	}
	if g.internet, err = newInternet(config.Environment, g.trust.Bundle()); err != nil {
		return nil, errors.Join(err, g.trust.Remove())
	}
	listener, err := listenOnLoopback()
	if err != nil {
		return nil, errors.Join(err, g.trust.Remove())
	}
	g.address = listener.Addr().String()

	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	g.inBackground = func(f func(context.Context)) { work.Go(func() { f(ctx) }) }
	g.stop = func() {
		cancel()
		work.Wait()
	}
	g.connections = g.interception(ctx)
	g.server = &http.Server{
		Handler:     http.HandlerFunc(g.serveRequest),
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	// Serve returns when the server is closed.
	work.Go(func() { _ = g.server.Serve(listener) })
	return g, nil
}

func listenOnLoopback() (*net.TCPListener, error) {
	return net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
}

// Environment returns an environment in which programs use the proxy and trust its certificates. If a name occurs
// twice, the later entry counts.
func (g *Guard) Environment(base []string) []string {
	env := g.trust.Environment(base, g.address)
	for _, name := range []string{"HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"} {
		env = append(env, name+"=http://"+g.address)
	}
	return env
}

// Start starts a process, and intercepts its connections if the system allows that.
func (g *Guard) Start(process *exec.Cmd) error {
	if g.config.ProxyOnly {
		return process.Start()
	}
	supervisor, err := intercept.Start(g.connections, func() error {
		process.Env = append(process.Env, vpcclient.ResolverVariable(process.Env))
		return process.Start()
	})
	if _, unavailable := errors.AsType[*intercept.Unavailable](err); unavailable {
		g.note("Note: a program that ignores both AWS_ENDPOINT_URL and HTTPS_PROXY can reach AWS, because " + err.Error())
		return process.Start()
	}
	if err != nil {
		return err
	}
	g.inBackground(func(ctx context.Context) {
		if err := supervisor.Run(ctx); err != nil {
			g.fail(err)
			return
		}
		// Processes that outlive the check lose the network, so that they cannot reach AWS.
		_ = supervisor.Close(func(*os.File) error { return nil })
	})
	return nil
}

// Problem returns the first reason why a call that was meant for the cluster has not reached it, or nil.
func (g *Guard) Problem() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.problem
}

// Close ends all connections.
func (g *Guard) Close() error {
	err := g.server.Close()
	g.stop()
	g.cluster.CloseIdleConnections()
	g.internet.CloseIdleConnections()
	return errors.Join(err, g.trust.Remove())
}

// note prints a sentence once. Many programs retry, and few show why a connection has failed.
func (g *Guard) note(sentence string) {
	g.mu.Lock()
	known := g.noted[sentence]
	g.noted[sentence] = true
	g.mu.Unlock()
	if !known {
		fmt.Fprintln(g.config.Log, sentence+".")
	}
}

func (g *Guard) warn(err error) { g.note("postern check: " + err.Error()) }

// fail records a Problem.
func (g *Guard) fail(err error) {
	g.warn(err)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.problem == nil {
		g.problem = err
	}
}
