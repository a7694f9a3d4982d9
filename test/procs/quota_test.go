package procs_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// withKey sends an API key with each request.
type withKey struct {
	http.RoundTripper
	value string
}

func (k withKey) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Api-Key", k.value)
	return k.RoundTripper.RoundTrip(r)
}

// TestQuotaOutlivesAnEdge checks that edges jointly enforce a quota even if one edge is killed. The requests that the
// killed edge had reported must still count, including at that edge after a restart.
func TestQuotaOutlivesAnEdge(t *testing.T) {
	const limit, value = 1000, "0123456789abcdefghij"
	c := start(t, clusters.Config{Nodes: 3, Edges: 2, OwnPorts: true})
	w := settle(t, c)
	ctx := within(t, patience)
	send := func(method, path string, in, out any) (version uint64) {
		t.Helper()
		version, err := aws(ctx, c.Nodes[0], method, path, in, out)
		if err != nil {
			t.Fatal(err)
		}
		return version
	}
	var resources struct {
		Items []struct{ ID string } `json:"item"`
	}
	var plan, key struct{ ID string }
	send("GET", "/restapis/"+w.API+"/resources", nil, &resources)
	send("PATCH", "/restapis/"+w.API+"/resources/"+resources.Items[0].ID+"/methods/GET", map[string]any{
		"patchOperations": []any{map[string]string{"op": "replace", "path": "/apiKeyRequired", "value": "true"}},
	}, nil)
	send("POST", "/restapis/"+w.API+"/deployments", map[string]any{"stageName": "test"}, nil)
	send("POST", "/usageplans", map[string]any{
		"name": "plan", "apiStages": []any{map[string]string{"apiId": w.API, "stage": "test"}}, "quota": map[string]any{"limit": limit, "period": "MONTH"},
	}, &plan)
	send("POST", "/apikeys", map[string]any{"value": value, "enabled": true}, &key)
	mustWait(t, c, send("POST", "/usageplans/"+plan.ID+"/keys", map[string]string{"keyId": key.ID, "keyType": "API_KEY"}, nil))

	clients := map[*processes.Process]*http.Client{}
	for _, edge := range c.Edges {
		clients[edge] = w.Client(edge)
		clients[edge].Transport = withKey{clients[edge].Transport, value}
	}
	// passes reports whether a call is within the quota.
	passes := func(edge *processes.Process) bool {
		t.Helper()
		_, err := w.Call(ctx, clients[edge])
		if refused, ok := errors.AsType[*tenant.Error](err); ok && refused.Status == http.StatusTooManyRequests {
			return false
		}
		if err != nil {
			t.Fatal(err)
		}
		return true
	}
	recorded := func(want int64) {
		t.Helper()
		today := time.Now().UTC()
		path := fmt.Sprintf("/usageplans/%s/usage?startDate=%s&endDate=%s", plan.ID, today.AddDate(0, 0, -1).Format(time.DateOnly), today.Format(time.DateOnly))
		eventually(t, "the usage", func() error {
			var usage struct {
				Values map[string][][2]int64 `json:"values"`
			}
			send("GET", path, nil, &usage)
			var used int64
			for _, day := range usage.Values[key.ID] {
				used += day[0]
			}
			if used != want {
				return fmt.Errorf("%v, want %d calls", usage.Values, want)
			}
			return nil
		})
	}

	var passed int64
	for range 300 {
		for _, edge := range c.Edges {
			if !passes(edge) {
				t.Fatalf("a call is refused after %d", passed)
			}
			passed++
		}
	}
	recorded(passed)
	if err := c.Edges[0].Kill(); err != nil {
		t.Fatal(err)
	}
	var last time.Time // when the last call of the quota was answered
	for passes(c.Edges[1]) {
		if passed++; passed == limit {
			last = time.Now()
		}
	}
	t.Logf("%d calls passed, the quota is %d; the edge knew that it is used up after %d ms", passed, limit, time.Since(last).Milliseconds())
	if passed < limit || passed > 2*limit {
		t.Errorf("%d calls passed, the quota is %d", passed, limit)
	}
	recorded(passed)
	if err := clusters.StartAll(ctx, c.Edges[0]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the edge that was killed knows that nothing is left", func() error {
		if passes(c.Edges[0]) {
			return errors.New("a call passed")
		}
		return nil
	})
}
