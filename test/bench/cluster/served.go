package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/posternhq/postern/internal/pki"
)

// content is the configuration that a comparison server, which runs in a child process of this benchmark,
// distributes to edges.
type content interface {
	register(*grpc.Server)
	// set changes the content and returns its version. The arguments what, n and body are the path, the parameter and
	// the body of a POST request to the control address.
	set(what string, n int, body []byte) (version uint64, err error)
}

// serveAs serves one kind of content until ctx is done or standard input closes. The settings are the kind, two
// addresses, the certificate files, and any further arguments for that kind. The first address serves gRPC to edges
// over TLS.
func serveAs(ctx context.Context, settings []string) error {
	if len(settings) < 6 {
		return errUsage
	}
	identity, err := pki.LoadIdentity(settings[3], settings[4], settings[5])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	var c content
	options := []grpc.ServerOption{grpc.Creds(credentials.NewTLS(identity.ServerTLS("h2")))}
	switch settings[0] {
	case "go-control-plane":
		c = newXDSCache(ctx)
	case "bare":
		c, options = newBroadcast(), append(options, bareOptions...)
	default:
		return errUsage
	}
	s := grpc.NewServer(options...)
	c.register(s)
	front := &http.Server{Addr: settings[2], ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			n, err := strconv.Atoi(r.URL.Query().Get("n"))
			var body []byte
			if err == nil {
				body, err = io.ReadAll(r.Body)
			}
			var version uint64
			if err == nil {
				version, err = c.set(r.URL.Path, n, body)
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			fmt.Fprint(w, version)
		})}
	ln, err := net.Listen("tcp", settings[1])
	if err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() { ended <- s.Serve(ln) }()
	go func() { ended <- front.ListenAndServe() }()
	defer s.Stop()
	defer front.Close()
	select {
	case <-ctx.Done():
		return nil
	case err := <-ended:
		return err
	}
}

// served is a child process that runs serveAs.
type served struct {
	address, control string
	cmd              *exec.Cmd
	// tls is the TLS configuration with which edges connect to the server.
	tls    *tls.Config
	filled int
}

func startServed(ctx context.Context, l *lab, kind string) (*served, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	s, err := launch(l, kind, ports[0], ports[1])
	if err != nil {
		return nil, err
	}
	if err := s.ready(ctx); err != nil {
		s.close()
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	return s, nil
}

// launch starts the process with its two addresses and any further arguments for its kind.
func launch(l *lab, kind, address, control string, more ...string) (*served, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	s := &served{address: address, control: control, tls: l.client}
	settings := append([]string{kind, s.address, s.control, l.cert, l.key, l.ca}, more...)
	s.cmd = exec.Command(self, "-serve", strings.Join(settings, ","))
	s.cmd.Stderr = l.stderr
	if _, err := s.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	return s, s.cmd.Start()
}

// ready returns once the process responds.
func (s *served) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		_, err := s.post(ctx, "/fill", 1, nil)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (s *served) post(ctx context.Context, what string, n int, body []byte) (version uint64, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprintf("http://%s%s?n=%d", s.control, what, n), bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(string(text))
	}
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(text), 10, 64)
}

func (s *served) pids() []int { return []int{s.cmd.Process.Pid} }

func (s *served) close() {
	// The process may already have exited.
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}
