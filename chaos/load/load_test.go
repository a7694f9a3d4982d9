package load

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestfeed"
)

func TestOnlyAClientErrorProvesThatAWriteHadNoEffect(t *testing.T) {
	for err, want := range map[error]history.Outcome{
		nil:                       history.OK,
		&statusError{status: 400}: history.Refused,
		&statusError{status: 503}: history.Unknown,
		context.DeadlineExceeded:  history.Unknown,
		fmt.Errorf("write: %w", &statusError{status: 429}): history.Refused,
	} {
		if got := classifyError(err); got != want {
			t.Errorf("classifyError(%v) = %s, want %s", err, got, want)
		}
	}
}

func TestEdgeIsBehindOnlyWith503AndRetryAfter(t *testing.T) {
	for _, c := range []struct {
		status     int
		retryAfter string
		outcome    history.Outcome
		value      string
	}{
		{200, "", history.OK, ""},
		{429, "1", history.Refused, ""},
		{503, "1", history.Failed, history.Behind},
		{503, "", history.Failed, ""},
		{500, "1", history.Failed, ""},
	} {
		var got history.Line
		recordMinVersionResponse(&got, c.status, http.Header{"Retry-After": {c.retryAfter}}, nil)
		if got.Outcome != c.outcome || got.Value != c.value {
			t.Errorf("recorded response: got outcome %s and value %q, want %+v", got.Outcome, got.Value, c)
		}
	}
}

func TestSilentNodesThatMayLead(t *testing.T) {
	late := status.Error(codes.DeadlineExceeded, "late")
	down := status.Error(codes.Unavailable, "connection refused")
	for _, c := range []struct {
		name     string
		failures map[string]error
		want     []string
	}{
		{"all nodes respond", nil, nil},
		{"a majority responds", map[string]error{"n1": late}, nil},
		{"all nodes are down", map[string]error{"n1": down, "n2": down, "n3": down}, nil},
		{"a majority is silent", map[string]error{"n1": late, "n2": down, "n3": late}, []string{"n1", "n3"}},
	} {
		if got := silentNodesThatMayLead(c.failures, 3); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestInjected403IsNoDenial(t *testing.T) {
	for _, c := range []struct {
		status          int
		errorType, want string
	}{
		{200, "", history.Allowed},
		{403, "AccessDeniedException", history.Denied},
		{403, "", ""},
		{500, "InternalServerErrorException", ""},
	} {
		var got history.Line
		recordPolicyResponse(&got, &http.Response{StatusCode: c.status, Header: http.Header{"X-Amzn-Errortype": {c.errorType}}}, nil)
		if got.Value != c.want {
			t.Errorf("%+v gives %q", c, got.Value)
		}
	}
}

func TestRequestsAreNoHitsBesideAProgram(t *testing.T) {
	for _, hasProgram := range []bool{false, true} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("x-postern-version", "1")
			if got := requestfeed.IsUncounted(r); got != hasProgram {
				t.Errorf("the call is uncounted = %t, want %t", got, hasProgram)
			}
		}))
		t.Cleanup(node.Close)
		l := &Load{cfg: Config{Transport: &Sockets{IsBesideProgram: hasProgram}}, userAgent: requestfeed.LoadAgent}
		if _, err := l.callAPIGateway(t.Context(), Member{API: node.Listener.Addr().String()}, "GET", "/", "", nil, nil); err != nil {
			t.Error(err)
		}
		toEdge := httptest.NewRequest(http.MethodGet, "/", nil)
		(&Sockets{IsBesideProgram: hasProgram, Record: history.New(nil, time.Now, nil)}).Identify(toEdge)
		if got := requestfeed.IsUncounted(toEdge); got != hasProgram {
			t.Errorf("a request to an edge is uncounted = %t, want %t", got, hasProgram)
		}
	}
}
