package forward

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWarnsOnceAboutWholeStacks(t *testing.T) {
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	for prefix, want := range map[string]int{"": 1, "missing=": 0, "cloudformation=": 0} {
		var targets Targets
		if err := targets.UnmarshalText([]byte(prefix + other.URL)); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		f := New(Config{Targets: targets, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		for range 2 {
			if err := f.Serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil), "cloudformation"); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Count(log.String(), "--other-services missing="+other.URL); got != want {
			t.Errorf("%sURL: %d warnings, want %d:\n%s", prefix, got, want, log.String())
		}
		if err := targets.UnmarshalText([]byte("missing=" + other.URL)); (err == nil) != (prefix == "cloudformation=") {
			t.Errorf("adding missing=URL to %sURL: %v", prefix, err)
		}
	}
}
