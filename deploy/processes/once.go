package processes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/supervision"
)

// A command such as "kill the leader" can break the connection over which it came. The sender then repeats the command, perhaps
// through another node, and would kill the next leader too. A command with a supervision.KeyHeader therefore runs only once, and
// each repetition gets the first response.

// keyLife is how long the supervisor remembers a response. It matches the time for which nodes recognize a repeated write.
const keyLife = 8 * time.Minute

// onceHandler runs each command that has a key only once.
type onceHandler struct {
	next http.Handler

	mu        sync.Mutex
	responses map[commandKey]*storedResponse
}

// commandKey identifies a command. One key can cover several different commands, as for a button that needs two of them.
type commandKey struct {
	key, method, path string
	body              [sha256.Size]byte
}

// storedResponse is an http.ResponseWriter that stores the response.
type storedResponse struct {
	began time.Time
	// complete makes repetitions wait for the first attempt.
	complete sync.Once
	header   http.Header
	status   int
	bytes.Buffer
}

func (s *storedResponse) Header() http.Header    { return s.header }
func (s *storedResponse) WriteHeader(status int) { s.status = status }

func (h *onceHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key := r.Header.Get(supervision.KeyHeader)
	if key == "" || r.Method == http.MethodGet {
		h.next.ServeHTTP(w, r)
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		writeJSON(w, nil, usageError("read the command: %w", err))
		return
	}
	stored := h.responseTo(commandKey{key, r.Method, r.URL.Path, sha256.Sum256(body)})
	stored.complete.Do(func() {
		// Finish the command even if it kills its sender.
		detached := r.WithContext(context.WithoutCancel(r.Context()))
		detached.Body = io.NopCloser(bytes.NewReader(body))
		h.next.ServeHTTP(stored, detached)
	})
	maps.Copy(w.Header(), stored.header)
	w.WriteHeader(stored.status)
	// An error only means that the sender has disconnected.
	_, _ = w.Write(stored.Bytes())
}

// responseTo returns the response to a command, which is still empty if the command is new.
func (h *onceHandler) responseTo(command commandKey) *storedResponse {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.responses, func(_ commandKey, s *storedResponse) bool { return time.Since(s.began) > keyLife })
	if h.responses[command] == nil {
		h.responses[command] = &storedResponse{began: time.Now(), header: http.Header{}, status: http.StatusOK}
	}
	return h.responses[command]
}
