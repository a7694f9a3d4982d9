package resend_test

import (
	"net/http"
	"testing"

	"github.com/posternhq/postern/internal/resend"
	"github.com/posternhq/postern/test/crashing"
)

func TestTransport(t *testing.T) {
	transport := resend.NewTransport(&http.Transport{MaxIdleConnsPerHost: 100})
	defer transport.CloseIdleConnections()
	backend := crashing.NewBackend(t)
	backend.Check(t, transport, backend.URL)
}
