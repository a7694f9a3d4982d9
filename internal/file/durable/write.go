package durable

import (
	"errors"
	"path/filepath"
)

// WriteFile writes a file atomically, also across a crash.
func WriteFile(files Files, path string, content []byte) error {
	temp := path + ".new"
	f, err := files.Open(temp, true)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = files.Rename(temp, path)
	}
	if err != nil {
		_ = files.Remove(temp)
		return err
	}
	return files.SyncFolder(filepath.Dir(path))
}
