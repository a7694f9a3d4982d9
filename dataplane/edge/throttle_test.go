package edge

import (
	"testing"
	"time"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// An account's limit applies to all its APIs in a region.
func TestAccountLimit(t *testing.T) {
	w := newWorld()
	w.settings = &edgev1.Settings{AccountLimit: "0.001:2"}
	now := time.Unix(1700000000, 0)
	r := start(t, w, func(c *Config) { c.Now = func() time.Time { return now } })
	for i, want := range []int{200, 200, 429} {
		if res := r.must(privateCall()); res.status != want {
			t.Errorf("call %d: %d %s, want %d", i+1, res.status, res.body, want)
		}
	}
}

// An exhausted throttle stays exhausted when something else changes, and a table with a different limit
// does not refill it.
func TestThrottleOutlivesTables(t *testing.T) {
	w := newWorld()
	limit := func(rate float64, burst int32) {
		w.stages[0].MethodSettings = map[string]*apigatewayv1.MethodSetting{
			"*/*": {ThrottlingRateLimit: &rate, ThrottlingBurstLimit: &burst},
		}
	}
	limit(0.001, 2)
	now := time.Unix(1700000000, 0)
	r := start(t, w, func(c *Config) { c.Now = func() time.Time { return now } })
	expect := func(what string, want int) {
		t.Helper()
		if res := r.must(privateCall()); res.status != want {
			t.Errorf("%s: %d %s, want %d", what, res.status, res.body, want)
		}
	}
	expect("the first call", 200)
	expect("the second call", 200)
	expect("the third call", 429)

	w.stages[0].Variables = &awsv1.StringMap{Entries: map[string]string{"any": "value"}}
	r.install(w)
	expect("after setting a stage variable", 429)
	w.stages[0].DeploymentId = "dep003"
	r.install(w)
	expect("after a deployment", 429)
	limit(0.001, 5)
	r.install(w)
	expect("after raising the burst", 429)
	w.stages[0].MethodSettings = nil
	r.install(w)
	expect("without a limit", 200)
}
