package load

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/posternhq/postern/chaos/history"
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
		RecordMinVersionResponse(&got, c.status, http.Header{"Retry-After": {c.retryAfter}}, nil)
		if got.Outcome != c.outcome || got.Value != c.value {
			t.Errorf("recorded response: got outcome %s and value %q, want %+v", got.Outcome, got.Value, c)
		}
	}
}
