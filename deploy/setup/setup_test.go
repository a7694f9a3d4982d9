package setup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestReadyFileIsRemovedOnlyByItsWriter(t *testing.T) {
	name := filepath.Join(t.TempDir(), "ready")
	err := WriteReadyFile(name, "new")
	if err != nil {
		t.Fatalf("write the ready file: %v", err)
	}
	RemoveReadyFile(name, "old")
	if _, err := os.Stat(name); err != nil {
		t.Errorf("after another process stopped: got %v, want the file to exist", err)
	}
	RemoveReadyFile(name, "new")
	if _, err := os.Stat(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after the writer stopped: got %v, want %v", err, os.ErrNotExist)
	}
}

func TestRetryStopsAtAPermanentError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responses := []codes.Code{codes.Unavailable, codes.InvalidArgument, codes.OK}
		calls := 0
		err := retry(t.Context(), func() error {
			calls++
			return status.Error(responses[calls-1], "failed")
		})
		if calls != 2 || status.Code(err) != codes.InvalidArgument {
			t.Errorf("retry: got %v after %d calls, want InvalidArgument after 2", err, calls)
		}
	})
}
