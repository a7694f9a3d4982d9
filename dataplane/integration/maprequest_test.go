package integration

import (
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/fairshare"
)

// While an API has used up its share of the CPU, only the requests that need a computation are refused.
func TestOnlyMappedRequestsNeedATurn(t *testing.T) {
	for _, c := range []struct {
		kind, template, body string
		isBusy, isRefused    bool
	}{
		{"HTTP_PROXY", "null", "text", true, false},
		{"HTTP_PROXY", "null", "\xff", true, true},
		{"HTTP", "$input.params('a')", "", true, true},
		{"HTTP", "a=$input.params('a')", "", false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			queue := fairshare.NewQueue(1)
			if earlier := queue.Ticket("api"); c.isBusy {
				turn, _ := earlier.Begin(t.Context(), 0)
				defer turn.End()
			}
			in := integrationOf(c.kind, "http://backend/")
			in.RequestTemplates = templates("application/json", c.template)
			p := New(Config{Network: &memoryNetwork{}})
			defer p.Close()
			r := httptest.NewRequest("POST", "/pets", strings.NewReader(c.body))
			call := &Call{Request: r, Integration: mapping.Compile(in, mapping.API{}), Input: InputOf(r), Turns: new(queue.Ticket("api"))}
			if fault, err := p.Serve(httptest.NewRecorder(), call); (fault == Overloaded) != c.isRefused {
				t.Errorf("got the fault %v, %v; want %+v", fault, err, c)
			}
		})
	}
}
