package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/internal/sched"
)

// A stream repeats one kind of request until it is stopped.
type stream struct {
	name string
	// delay precedes the first request, and pause follows each request.
	delay, pause time.Duration
	mayFail      bool
	request      func() error
	sent         int
	failures     []error
}

func (s *stream) run(ctx context.Context) {
	sched.Sleep(ctx, s.delay)
	for ctx.Err() == nil || s.sent == 0 {
		s.sent++
		if err := s.request(); err != nil {
			s.failures = append(s.failures, fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err))
		}
		time.Sleep(s.pause)
	}
}

func (s *stream) report(t *testing.T) {
	failed := len(s.failures)
	t.Logf("%s: %d of %d failed", s.name, failed, s.sent)
	if failed == s.sent || failed > 0 && !s.mayFail {
		t.Errorf("%s failed, want them to succeed:\n%v", s.name, errors.Join(s.failures[:min(failed, 5)]...))
	}
}

// A disruption says which failures a step may cause. Calls of the private API must never fail.
type disruption int

const (
	graceful      disruption = iota // No request may fail.
	abrupt                          // Writes may fail.
	withSlowCalls                   // No request may fail, and some calls are slow.
)

// underLoad runs a step while clients call the private API and write to the control plane, all through Services.
// Afterwards, it checks that every acknowledged write exists.
func (s *scenario) underLoad(kind disruption, step func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		streams := []*stream{
			{name: "calls on new connections", pause: 50 * time.Millisecond, request: s.caller(s.httpClient(false))},
			{name: "calls on an open connection", pause: 20 * time.Millisecond, request: s.caller(s.httpClient(true))},
			{name: "writes", pause: 100 * time.Millisecond, request: s.write, mayFail: kind == abrupt},
		}
		if kind == withSlowCalls {
			streams = append(streams, s.slowStreams(t)...)
		}
		var running sync.WaitGroup
		for _, stream := range streams {
			running.Go(func() { stream.run(t.Context()) })
		}
		// The test's context is canceled before its cleanup runs.
		t.Cleanup(func() {
			running.Wait()
			for _, stream := range streams {
				stream.report(t)
			}
			s.checkWrites(t)
		})
		step(t)
	}
}

// get returns the headers and the body of a response, or an error if its status is not 200.
func get(client *http.Client, url string) (http.Header, string, error) {
	response, err := client.Get(url)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: got status %d and %s, want 200", url, response.StatusCode, body)
	}
	return response.Header, string(body), err
}

func (s *scenario) caller(client *http.Client) func() error {
	return func() error {
		_, _, err := get(client, s.url())
		return err
	}
}

// write creates an API key, and records its id if the write is acknowledged.
func (s *scenario) write() error {
	key, err := s.gateway.CreateApiKey(context.Background(), &apigateway.CreateApiKeyInput{Name: aws.String("load")})
	if err == nil {
		s.acknowledged = append(s.acknowledged, *key.Id)
	}
	return err
}

// checkWrites looks for all acknowledged writes at each node.
func (s *scenario) checkWrites(t *testing.T) {
	for node := range 3 {
		client := apigateway.NewFromConfig(s.config, func(o *apigateway.Options) {
			o.BaseEndpoint = aws.String(fmt.Sprintf("https://postern-node-%d.postern-node.%s:4780", node, domain))
		})
		stored := map[string]bool{}
		pages := apigateway.NewGetApiKeysPaginator(client, &apigateway.GetApiKeysInput{Limit: aws.Int32(500)})
		for pages.HasMorePages() {
			page, err := pages.NextPage(context.Background())
			check(t, err)
			for _, key := range page.Items {
				stored[*key.Id] = true
			}
		}
		for _, id := range s.acknowledged {
			if !stored[id] {
				t.Fatalf("node %d lacks the API key %s, want all %d acknowledged keys", node, id, len(s.acknowledged))
			}
		}
	}
}
