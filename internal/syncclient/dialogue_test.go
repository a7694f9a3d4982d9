package syncclient

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/delivery"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// A dialogue plays all nodes for one client, on virtual time. It writes down what the client sends, installs and logs. Its
// methods return when the client has nothing more to do.
type dialogue struct {
	*testing.T
	cfg    Config
	client *Client
	stop   func()

	mu     sync.Mutex
	events []string
	stream *dialogueStream
	// responses maps a node and a method, such as "n1 Check", to a response in text format or to an error.
	responses map[string]any
	openConns int
}

// converse runs a test with a client of the node n1, which the test starts.
func converse(t *testing.T, test func(d *dialogue)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := &dialogue{T: t, stop: func() {}, responses: map[string]any{}}
		boot := time.Now().Add(-time.Hour)
		d.cfg = Config{
			Domain: domain, Carrier: "e1", Places: []Place{{ID: "e1"}}, Servers: []string{"n1"},
			Dir: t.TempDir(), Seal: testSeal{"key"}, Verify: verifySignature, Silence: time.Hour,
			Dial: d.dial, Logger: slog.New(slog.NewTextHandler(d, nil)),
			Clock: func() time.Duration { return time.Since(boot) },
			Start: func() { d.note("serving") },
			Install: func(u delivery.Update) []delivery.Rejection {
				d.note("install %d full=%t rewind=%t", u.Index, u.Full, u.Rewind)
				return nil
			},
		}
		test(d)
		d.stop()
		if d.openConns != 0 {
			t.Errorf("%d connections stay open", d.openConns)
		}
	})
}

// start starts or restarts the client.
func (d *dialogue) start() {
	d.stop()
	d.expect()
	var err error
	if d.client, err = New(d.cfg); err != nil {
		d.Fatal(err)
	}
	ctx, cancel := context.WithCancel(d.Context())
	var running sync.WaitGroup
	running.Go(func() { d.note("ended: %v", d.client.RunAndAnnounceStop(ctx)) })
	d.stop = func() {
		cancel()
		running.Wait()
		synctest.Wait()
	}
	synctest.Wait()
}

func (d *dialogue) note(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.events = append(d.events, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
}

func (d *dialogue) Write(line []byte) (int, error) {
	d.note("%s", line)
	return len(line), nil
}

// expect checks the events since its last call. A text that begins with "no " must not occur.
func (d *dialogue) expect(texts ...string) {
	d.Helper()
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, text := range texts {
		part, isUnwanted := strings.CutPrefix(text, "no ")
		if slices.ContainsFunc(d.events, func(event string) bool { return strings.Contains(event, part) }) == isUnwanted {
			d.Errorf("want %s, got:\n%s", text, strings.Join(d.events, "\n"))
		}
	}
	d.events = nil
}

func (d *dialogue) send(m *syncv1.SubscribeResponse) {
	select {
	case d.stream.responses <- m:
	case <-d.stream.ctx.Done():
	}
	synctest.Wait()
}

// say sends messages in text format. NOW stands for the time on the client's clock.
func (d *dialogue) say(texts ...string) {
	for _, text := range texts {
		m := &syncv1.SubscribeResponse{}
		if err := prototext.Unmarshal([]byte(strings.ReplaceAll(text, "NOW", fmt.Sprint(int64(d.cfg.Clock())))), m); err != nil {
			d.Fatal(err)
		}
		d.send(m)
	}
}

// publish sends a full snapshot in two parts, whose only resource is named after the version.
func (d *dialogue) publish(version uint64) {
	o := newOrigin()
	o.index = version
	o.put(fmt.Sprint("r", version), "body")
	d.send(snapshotOf(&syncv1.Snapshot{Index: version, Full: true, More: true}))
	d.send(snapshotOf(o.full()))
}

func (d *dialogue) wait(duration time.Duration) {
	time.Sleep(duration)
	synctest.Wait()
}

func (d *dialogue) respond(call string, response any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.responses[call] = response
}

func (d *dialogue) dial(node string) (grpc.ClientConnInterface, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.openConns++
	return dialogueConn{d, node}, nil
}

type dialogueConn struct {
	*dialogue
	node string
}

func (c dialogueConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.openConns--
	return nil
}

var errDown = status.Error(codes.Unavailable, "the node is down")

func (c dialogueConn) Invoke(_ context.Context, method string, _, into any, _ ...grpc.CallOption) error {
	call := c.node + " " + path.Base(method)
	c.note("%s", call)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch response := c.responses[call].(type) {
	case string:
		return prototext.Unmarshal([]byte(response), into.(proto.Message))
	case error:
		return response
	}
	return errDown
}

func (c dialogueConn) NewStream(ctx context.Context, _ *grpc.StreamDesc, _ string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err, isDown := c.responses[c.node+" Subscribe"].(error); isDown {
		return nil, err
	}
	c.stream = &dialogueStream{conn: c, responses: make(chan *syncv1.SubscribeResponse)}
	c.stream.ctx, c.stream.end = context.WithCancel(ctx)
	return c.stream, nil
}

type dialogueStream struct {
	grpc.ClientStream
	conn      dialogueConn
	ctx       context.Context
	end       func()
	responses chan *syncv1.SubscribeResponse
}

func (s *dialogueStream) SendMsg(m any) error {
	s.conn.note("%s %v", s.conn.node, m)
	return nil
}

func (s *dialogueStream) RecvMsg(into any) error {
	select {
	case m := <-s.responses:
		proto.Merge(into.(proto.Message), m)
		return nil
	case <-s.ctx.Done():
		return io.EOF
	}
}

func (s *dialogueStream) CloseSend() error {
	s.end()
	return nil
}
