package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/pki"
)

// patience is the timeout for setup work before and between measurements.
const patience = 5 * time.Minute

// lab holds the directory and the binaries of a run.
type lab struct {
	dir    string
	stderr io.Writer
	o      options
	built  map[string]string

	// cert, key and ca are the TLS files of the servers that Postern is compared with.
	cert, key, ca string
	client        *tls.Config

	running []contender
	// peers lists the other configuration servers that Postern is compared with, apart from etcd.
	peers []servedSource
	// apis is the largest number of APIs that any running server holds.
	apis int
	// joined counts the groups of edges that have joined.
	joined int
}

func newLab(ctx context.Context, o options, stderr io.Writer) (*lab, error) {
	dir, err := os.MkdirTemp(o.dir, "bench-cluster-")
	if err != nil {
		return nil, err
	}
	l := &lab{dir: dir, stderr: stderr, o: o, built: map[string]string{"postern": o.binary}}
	if err := l.certify(); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *lab) certify() error {
	ca, err := pki.LoadOrCreateCA(filepath.Join(l.dir, "pki"))
	if err != nil {
		return err
	}
	server, err := ca.Export(filepath.Join(l.dir, "certificates"), pki.RoleServer, "peer")
	if err != nil {
		return err
	}
	edge, err := ca.Export(filepath.Join(l.dir, "certificates"), pki.RoleEdge, "edge")
	if err != nil {
		return err
	}
	l.cert, l.key, l.ca = server.Files()
	l.client = edge.ClientTLS([]pki.Role{pki.RoleServer}, "h2")
	return nil
}

func (l *lab) close() {
	l.end()
	os.RemoveAll(l.dir)
}

// data returns the directory for the servers' data.
func (l *lab) data() string { return filepath.Join(l.dir, "data") }

// end stops all servers. The next experiment starts new servers.
func (l *lab) end() {
	for _, c := range l.running {
		c.close()
	}
	for _, p := range l.peers {
		p.close()
	}
	l.running, l.peers, l.apis = nil, nil, 0
	os.RemoveAll(l.data())
}

// build builds a package of the module in the given directory, at most once, and returns the path of the binary.
func (l *lab) build(ctx context.Context, name, module, pkg string) (string, error) {
	if binary := l.built[name]; binary != "" {
		return filepath.Abs(binary)
	}
	binary := filepath.Join(l.dir, name)
	fmt.Fprintln(l.stderr, "building", name)
	if out, err := exec.CommandContext(ctx, "go", "build", "-C", module, "-o", binary, pkg).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, out)
	}
	l.built[name] = binary
	return binary, nil
}

// contender is a three-process cluster under comparison.
type contender interface {
	writable
	// leader returns the index of the leader process.
	leader(ctx context.Context) (int, error)
	// write makes one durable write through a process.
	write(ctx context.Context, through int) error
	// kill terminates a process as a crash would. start returns once the process is ready again.
	kill(process int) error
	start(ctx context.Context, process int) error
	close()
}

// contenders starts the clusters to compare, unless they are already running: Postern, the baseline Postern
// binary from -base if there is one, and etcd.
func (l *lab) contenders(ctx context.Context) (all []contender, err error) {
	if len(l.running) > 0 {
		return l.running, nil
	}
	binary, err := l.build(ctx, "postern", "../../..", "./cmd/postern")
	if err != nil {
		return nil, err
	}
	start := func(c contender, err error) error {
		if err == nil {
			l.running = append(l.running, c)
		}
		return err
	}
	if err := start(startPostern(ctx, l, "postern", binary)); err != nil {
		return nil, err
	}
	if l.o.base != "" {
		if err := start(startPostern(ctx, l, "base", l.o.base)); err != nil {
			return nil, err
		}
	}
	if !slices.Contains(l.o.peers, "etcd") {
		return l.running, nil
	}
	return l.running, start(startEtcd(ctx, l))
}

// metrics returns the Prometheus metrics at an address, summed over their labels.
func metrics(ctx context.Context, address string) (map[string]float64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	sums := map[string]float64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "#") {
			continue
		}
		at := strings.LastIndexByte(lines.Text(), ' ')
		name, _, _ := strings.Cut(lines.Text()[:max(at, 0)], "{")
		if n, err := strconv.ParseFloat(lines.Text()[at+1:], 64); err == nil {
			sums[name] += n
		}
	}
	return sums, lines.Err()
}
