package setup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"github.com/posternhq/postern/internal/file/durable"
)

// WriteReadyFile atomically writes ready, such as an Addresses value, to the named file. It does nothing if
// name is empty.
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

// RemoveReadyFile removes the ready file of a process that has stopped, so that users of the next run don't
// mistake it for a current one. It leaves the file if another process has replaced it.
func RemoveReadyFile(name string, ready any) {
	own, err := json.Marshal(ready)
	if err != nil || name == "" {
		return
	}
	if data, err := os.ReadFile(name); err == nil && bytes.Equal(bytes.TrimSpace(data), own) {
		_ = os.Remove(name)
	}
}
