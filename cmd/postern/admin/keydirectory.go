package admin

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pki"
)

// keyDirectory is a keyStore with one subdirectory for each bundle.
type keyDirectory string

func (d keyDirectory) location(name string) string { return filepath.Join(string(d), name) }

func (d keyDirectory) read(_ context.Context, name string) (pki.Bundle, error) {
	entries, err := os.ReadDir(d.location(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	bundle := pki.Bundle{}
	for _, entry := range entries {
		if entry.IsDir() {
			continue
		}
		content, err := textfile.ReadRaw(filepath.Join(d.location(name), entry.Name()))
		if err != nil {
			return nil, err
		}
		bundle[entry.Name()] = content
	}
	return bundle, nil
}

func (d keyDirectory) create(_ context.Context, name string, bundle pki.Bundle) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(string(d), ".new-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging)
	if err := bundle.Write(staging); err != nil {
		return err
	}
	if err := os.Rename(staging, d.location(name)); err != nil {
		return err
	}
	return durable.SyncFolder(string(d))
}

func (d keyDirectory) update(_ context.Context, name string, files pki.Bundle) error {
	return files.Write(d.location(name))
}
