package setup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/posternhq/postern/internal/file/durable"
)

// WriteReadyFile writes what is ready, such as Addresses, to a file of that name. Readers never see
// a partial one. Without a name it does nothing.
func WriteReadyFile(name string, ready any) error {
	if name == "" {
		return nil
	}
	data, err := json.Marshal(ready)
	if err != nil {
		return err
	}
	if err := durable.WriteFile(durable.Host{}, name, append(data, '\n')); err != nil {
		return fmt.Errorf("write ready file: %w", err)
	}
	return nil
}

// RemoveReadyFile removes the ready file of what has stopped, so that the next one's users don't
// take it for theirs. If another process has replaced the file, it stays.
func RemoveReadyFile(name string, ready any) {
	own, err := json.Marshal(ready)
	if err != nil || name == "" {
		return
	}
	if data, err := os.ReadFile(name); err == nil && bytes.Equal(bytes.TrimSpace(data), own) {
		_ = os.Remove(name)
	}
}
