package function

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// TestMain also lets this program act as a handler, which follows the instructions in each event.
func TestMain(m *testing.M) {
	allowHidingMeasurements()
	if os.Getenv("_HANDLER") == "test" {
		handle()
	}
	os.Exit(m.Run())
}

type order struct {
	Answer json.RawMessage // what to answer
	Error  string          // fail with this message
	Exit   int             // end the process with this status
	Hang   bool            // never answer
	Size   int             // answer with so many bytes
	Print  string          // without a line end
	Until  string          // answer when this file exists
	Steps  []step          // do this before answering
}

func handle() {
	base := "http://" + os.Getenv("AWS_LAMBDA_RUNTIME_API") + "/2018-06-01/runtime/"
	if os.Getenv("FAIL_START") != "" {
		_, _ = http.Post(base+"init/error", "", strings.NewReader(`{"errorType":"Test.Start","errorMessage":"as told"}`))
		os.Exit(3)
	}
	if gate := os.Getenv("START_AFTER"); gate != "" {
		awaitFile(gate)
	}
	for {
		next, err := http.Get(base + "invocation/next")
		if err != nil {
			os.Exit(4)
		}
		var o order
		_ = json.NewDecoder(next.Body).Decode(&o)
		id := next.Header.Get("Lambda-Runtime-Aws-Request-Id")
		fmt.Print(o.Print)
		for _, s := range o.Steps {
			s.run()
		}
		answer, where := string(o.Answer), "/response"
		switch {
		case o.Exit != 0:
			fmt.Println("leaving")
			os.Exit(o.Exit)
		case o.Hang:
			select {}
		case o.Size > 0:
			answer = strings.Repeat("x", o.Size)
		case o.Error != "":
			answer, where = `{"errorMessage":"`+o.Error+`"}`, "/error"
		case o.Until != "":
			awaitFile(o.Until)
			answer = fmt.Sprint(os.Getpid())
		}
		res, err := http.Post(base+"invocation/"+id+where, "application/json", strings.NewReader(answer))
		if err != nil {
			os.Exit(5)
		}
		_ = res.Body.Close()
	}
}

// awaitFile looks less and less often, because on a busy machine a handler that wakes often always seems to need a core.
func awaitFile(name string) {
	for began := time.Now(); ; {
		if _, err := os.Stat(name); err == nil {
			return
		}
		time.Sleep(5*time.Millisecond + min(time.Since(began)/10, time.Second))
	}
}

// serve starts a function whose handler is this program.
func serve(t *testing.T, change func(*Config)) (url string, h *Host) {
	t.Helper()
	cfg := Config{Name: "orders", Command: []string{os.Args[0]}, Handler: "test", Output: t.Output()}
	if change != nil {
		change(&cfg)
	}
	h = New(cfg)
	server := httptest.NewServer(h)
	t.Cleanup(func() {
		h.Close()
		server.Close()
	})
	return server.URL + "/2015-03-31/functions/arn:aws:lambda:eu-west-1:123456789012:function:orders:live/invocations", h
}

func invoke(t *testing.T, url, event string) (status int, failed bool, answer string) {
	t.Helper()
	res, err := http.Post(url, "application/json", strings.NewReader(event))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, res.Header.Get("X-Amz-Function-Error") != "", string(body)
}

func TestInvoke(t *testing.T) {
	url, _ := serve(t, func(c *Config) { c.Timeout = time.Minute })
	for _, c := range []struct {
		name, event string
		failed      bool
		answer      string // part of it
	}{
		{"answer", `{"answer":{"a":1}}`, false, `{"a":1}`},
		{"error", `{"error":"no such pet"}`, true, `{"errorMessage":"no such pet"}`},
		{"answer after an error", `{"answer":2}`, false, `2`},
		{"process ends", `{"exit":7}`, true, `Runtime exited with error: exit status 7`},
		{"answer of a new process", `{"answer":3}`, false, `3`},
		{"largest answer", fmt.Sprintf(`{"size":%d}`, lambda.MaxPayload), false, `xxx`},
		{"too large", fmt.Sprintf(`{"size":%d}`, lambda.MaxPayload+1), true, `Function.ResponseSizeTooLarge`},
		{"answer after too large a one", `{"answer":5}`, false, `5`},
	} {
		status, failed, answer := invoke(t, url, c.event)
		if status != 200 || failed != c.failed || !strings.Contains(answer, c.answer) {
			t.Errorf("%s: got %d, failed %v, %.200s", c.name, status, failed, answer)
		}
	}
}

func TestInvokeAfterTimeout(t *testing.T) {
	url, _ := serve(t, func(c *Config) { c.Timeout = 2 * time.Second })
	status, failed, answer := invoke(t, url, `{"hang":true}`)
	if status != 200 || !failed || !strings.Contains(answer, "Task timed out after 2.00 seconds") {
		t.Errorf("a handler that hangs: got %d, failed %v, %s", status, failed, answer)
	}
	status, failed, answer = invoke(t, url, `{"answer":4}`)
	if status != 200 || failed || answer != "4" {
		t.Errorf("the next event: got %d, failed %v, %s", status, failed, answer)
	}
}

func TestInvokeAPI(t *testing.T) {
	url, _ := serve(t, nil)
	base, _, _ := strings.Cut(url, "/2015")
	for _, c := range []struct {
		name, url, event string
		kind             string // header of the request
		status           int
		answer           string
	}{
		{"by name", base + "/2015-03-31/functions/orders/invocations", `{"answer":1}`, "", 200, `1`},
		{"as in an image", base + "/2015-03-31/functions/function/invocations", `{"answer":1}`, "", 200, `1`},
		{"encoded ARN", strings.ReplaceAll(url, "aws:lambda", "aws%3Alambda"), `{"answer":1}`, "", 200, `1`},
		{"other function", base + "/2015-03-31/functions/pets/invocations", `{}`, "", 404, `Function not found: pets; this is orders`},
		{"other operation", base + "/2015-03-31/functions", `{}`, "", 404, `only POST`},
		{"no JSON", url, `{answer`, "", 400, `"message":"Could not parse request body into json: `},
		{"dry run", url, `{"answer":1}`, "DryRun", 204, ``},
		{"event", url, `{"answer":1}`, "Event", 202, ``},
		{"too large", url, `"` + strings.Repeat("x", lambda.MaxPayload) + `"`, "", 413, `Request must be smaller`},
	} {
		req, err := http.NewRequest(http.MethodPost, c.url, strings.NewReader(c.event))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("X-Amz-Invocation-Type", c.kind)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if res.StatusCode != c.status || !strings.Contains(string(body), c.answer) {
			t.Errorf("%s: got %d %.200s", c.name, res.StatusCode, body)
		}
	}
}

// Concurrent events each get their own process, up to the limit. Further events wait.
func TestConcurrency(t *testing.T) {
	gate := filepath.Join(t.TempDir(), "open")
	url, h := serve(t, func(c *Config) { c.Concurrency = 2 })
	var all sync.WaitGroup
	var mu sync.Mutex
	pids := map[string]int{}
	for range 4 {
		all.Go(func() {
			_, _, answer := invoke(t, url, `{"until":`+fmt.Sprintf("%q", gate)+`}`)
			mu.Lock()
			pids[answer]++
			mu.Unlock()
		})
	}
	poll.Until(t, "two events are under way and two wait", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		busy := 0
		for p := range h.running {
			p.mu.Lock()
			if p.current != nil {
				busy++
			}
			p.mu.Unlock()
		}
		return busy == 2 && h.queue.Len() == 2
	})
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	all.Wait()
	if len(pids) != 2 {
		t.Errorf("events were answered by processes %v, want two", pids)
	}
}

func TestRestart(t *testing.T) {
	open := filepath.Join(t.TempDir(), "open")
	if err := os.WriteFile(open, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	url, h := serve(t, nil)
	event := fmt.Sprintf(`{"until":%q}`, open)
	_, _, before := invoke(t, url, event)
	poll.Until(t, "the process has asked for another event", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return len(h.idle) == 1
	})
	if _, _, again := invoke(t, url, event); again != before {
		t.Errorf("two events after one another had processes %s and %s", before, again)
	}
	h.Restart()
	if _, _, after := invoke(t, url, event); after == before {
		t.Error("the old process answered after the restart")
	}
}

// If an event's process cannot start, the reason is reported once.
func TestFailedStart(t *testing.T) {
	var mu sync.Mutex
	var reports []string
	for _, c := range []struct {
		name   string
		change func(*Config)
		answer string
	}{
		{"no program", func(c *Config) { c.Command = []string{"no-such-program"} }, `Runtime.InvalidEntrypoint`},
		{"ends at once", func(c *Config) { c.Command, c.Handler = []string{os.Args[0], "-test.run=^$"}, "" }, `before it asked for an event`},
		{"says why", func(c *Config) { t.Setenv("FAIL_START", "1") }, `as told`},
	} {
		reports = nil
		url, _ := serve(t, func(cfg *Config) {
			c.change(cfg)
			cfg.Done = func(r Report) {
				mu.Lock()
				defer mu.Unlock()
				reports = append(reports, string(r.Failure))
			}
		})
		_, failed, answer := invoke(t, url, `{}`)
		if !failed || !strings.Contains(answer, c.answer) {
			t.Errorf("%s: failed %v, %s", c.name, failed, answer)
		}
		poll.Until(t, c.name+": one report", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(reports) == 1
		})
	}
}

func TestTypeScript(t *testing.T) {
	optional.Tool(t, "node")
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "index.ts"), []byte(`export const handler = async (event: any) => event.name`), 0o600); err != nil {
		t.Fatal(err)
	}
	command, err := Command(dir, "index.handler")
	if err != nil {
		t.Fatal(err)
	}
	url, _ := serve(t, func(cfg *Config) { cfg.Command, cfg.Dir, cfg.Handler = command, dir, "index.handler" })
	if _, _, answer := invoke(t, url, `{"name":"anna"}`); answer != `"anna"` {
		t.Errorf("the function returned %v, want the name anna", answer)
	}
}

func TestLines(t *testing.T) {
	var out bytes.Buffer
	l := newLineWriter(&out)
	closeLines, err := l.openPipe()
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"a", "b\nc", "\n", "d"} {
		if _, err := l.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if out.String() != "ab\nc\n" {
		t.Errorf("whole lines: got %q", out.String())
	}
	if closeLines(); out.String() != "ab\nc\nd\n" {
		t.Errorf("at the end: got %q", out.String())
	}
}

// A call receives the complete tail of its own event's output.
func TestTail(t *testing.T) {
	_, h := serve(t, func(c *Config) { c.Output = io.Discard })
	for i := range 100 {
		text := strings.Repeat("x", i*100) + fmt.Sprint("call ", i)
		r, err := h.Invoke(t.Context(), Call{Payload: fmt.Appendf(nil, `{"print":%q}`, text), Tail: true})
		printed, report, _ := strings.Cut(string(r.Log), "\nEND RequestId: ")
		id, _, _ := strings.Cut(report, "\n")
		whole := "START RequestId: " + id + " Version: $LATEST\n" + text
		complete := printed == whole || len(r.Log) == maxTailBytes && strings.HasSuffix(whole, printed)
		if err != nil || !complete || !strings.Contains(report, "\nREPORT RequestId: "+id) {
			t.Fatalf("call %d: %q, %v", i, r.Log, err)
		}
	}
}

// Node.js doesn't wait for a full pipe by itself.
func TestTailOfNode(t *testing.T) {
	optional.Tool(t, "node")
	dir := t.TempDir()
	text := `exports.handler = async n => { for (let i = 0; i < 3000; i++) console.log("x".repeat(100)); console.log("end", n) }`
	if err := os.WriteFile(filepath.Join(dir, "index.js"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	command, err := Command(dir, "index.handler")
	if err != nil {
		t.Fatal(err)
	}
	_, h := serve(t, func(c *Config) { c.Command, c.Dir, c.Handler, c.Output = command, dir, "index.handler", io.Discard })
	for i := range 10 {
		if r, err := h.Invoke(t.Context(), Call{Payload: fmt.Append(nil, i), Tail: true}); err != nil || !strings.Contains(string(r.Log), fmt.Sprintf("end %d\nEND", i)) {
			t.Fatalf("call %d: %q, %v", i, r.Log, err)
		}
	}
}

// Events wait for a busy process in their order, also if a client gives up during its call.
func TestBusyFunction(t *testing.T) {
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	_, h := serve(t, func(c *Config) {
		c.Concurrency = 1
		c.Output = log
	})
	results := make(chan string, 3)
	start := func(ctx context.Context, name string) {
		pending := h.Pending()
		go func() {
			event, _ := json.Marshal(order{Until: filepath.Join(dir, name)})
			if _, err := h.Invoke(ctx, Call{Payload: event}); err == nil {
				results <- name
			} else {
				results <- "gave up"
			}
		}()
		poll.Until(t, "the event has arrived", func() bool { return h.Pending() > pending })
	}
	finish := func(name string) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	start(t.Context(), "first")
	impatient, giveUp := context.WithCancel(t.Context())
	start(impatient, "abandoned")
	start(t.Context(), "last")
	finish("first")
	got := []string{<-results}
	poll.Until(t, "the second event runs", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return h.queue.Len() == 1
	})
	giveUp()
	got = append(got, <-results)
	finish("abandoned")
	finish("last")
	if got = append(got, <-results); !slices.Equal(got, []string{"first", "gave up", "last"}) {
		t.Errorf("got the results %q", got)
	}
	if text, err := os.ReadFile(log.Name()); strings.Count(string(text), "limited to 1; raise --function-concurrency") != 1 {
		t.Errorf("the log does not name the limit once: %v\n%s", err, text)
	}
}

// Many callers in a row that give up during their turns let newer callers go first. Asynchronous events keep their order.
func TestOrderAfterAbandonedCalls(t *testing.T) {
	inOrder := []string{"old", "new", "caller"}
	for relief, want := range map[string][]string{"none": {"caller", "old", "new"}, "a success": inOrder, "an idle process": inOrder} {
		synctest.Test(t, func(t *testing.T) {
			h := New(Config{})
			// No process starts, so all events wait.
			h.cfg.Concurrency = 0
			dequeue := func() *event {
				h.mu.Lock()
				defer h.mu.Unlock()
				return h.dequeue()
			}
			for i := range 20 {
				ctx, giveUp := context.WithCancel(t.Context())
				go func() { _, _ = h.Invoke(ctx, Call{}) }()
				time.Sleep(time.Second)
				if e := dequeue(); relief == "a success" && i == 10 {
					e.deliverResult(Result{})
					synctest.Wait()
				}
				giveUp()
			}
			synctest.Wait()
			if relief == "an idle process" {
				gone := make(chan struct{})
				close(gone)
				h.awaitEvent(gone, &process{})
			}
			for _, name := range []string{"old", "new", "caller"} {
				e := newEvent(Call{ARN: name})
				e.async = name != "caller"
				if err := h.enqueue(e); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
			if got := []string{dequeue().ARN, dequeue().ARN, dequeue().ARN}; !slices.Equal(got, want) {
				t.Errorf("%s: got the events %q, want %q", relief, got, want)
			}
		})
	}
}
