package syncclient

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/file/durable"
)

const (
	instanceFile = "instance"
	removedFile  = "removed"
	cacheFile    = "snapshot.cache"
	newCacheFile = cacheFile + ".new"
	boundFile    = "max-staleness"
)

// openFolder opens the data directory and returns its instance number, a random ID that identifies the
// directory to the cluster. It creates both if the directory is new.
func openFolder(files durable.Files, dir string, random io.Reader) (instance string, removed bool, err error) {
	var b [16]byte
	if dir == "" {
		if _, err := io.ReadFull(random, b[:]); err != nil {
			return "", false, fmt.Errorf("generate instance id: %w", err)
		}
		return hex.EncodeToString(b[:]), false, nil
	}
	if err := files.MkdirAll(dir); err != nil {
		return "", false, err
	}
	path := filepath.Join(dir, instanceFile)
	text, err := files.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := io.ReadFull(random, b[:]); err != nil {
			return "", false, fmt.Errorf("generate instance id: %w", err)
		}
		instance = hex.EncodeToString(b[:])
		if err := durable.WriteFile(files, path, []byte(instance+"\n")); err != nil {
			return "", false, err
		}
	case err != nil:
		return "", false, err
	default:
		// Do not replace a damaged instance number with a new one. The cluster would take this process for
		// a different instance and remove it.
		instance = strings.TrimSpace(string(text))
		if number, err := hex.DecodeString(instance); err != nil || len(number) != len(b) {
			return "", false, fmt.Errorf("%s is damaged: restore it from a backup; or remove the place from the cluster (postern admin places remove), delete the directory %s, and start again", path, dir)
		}
	}
	if _, err := files.ReadFile(filepath.Join(dir, removedFile)); err == nil {
		removed = true
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", false, err
	}
	return instance, removed, nil
}

// readBound returns the staleness bound that the cluster may have on record for this data directory, or 0
// for none.
func readBound(files durable.Files, dir string) (time.Duration, error) {
	if dir == "" {
		return 0, nil
	}
	path := filepath.Join(dir, boundFile)
	text, err := files.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	bound, err := time.ParseDuration(strings.TrimSpace(string(text)))
	if err != nil {
		return 0, fmt.Errorf("%s is damaged (%w): delete it, and it is written again", path, err)
	}
	return bound, nil
}

// writeBound stores the bound that readBound returns.
func writeBound(files durable.Files, dir string, bound time.Duration) error {
	if dir == "" {
		return nil
	}
	return durable.WriteFile(files, filepath.Join(dir, boundFile), []byte(bound.String()+"\n"))
}

// markRemoved ensures that the data in the folder is never served again.
func markRemoved(files durable.Files, dir string) error {
	if dir == "" {
		return nil
	}
	if err := durable.WriteFile(files, filepath.Join(dir, removedFile), nil); err != nil {
		return err
	}
	return dropCache(files, dir)
}

func dropCache(files durable.Files, dir string) error {
	if dir == "" {
		return nil
	}
	// An abandoned rename must not bring a cache back. If its source cannot be removed, the rename fails too.
	_ = files.Remove(filepath.Join(dir, newCacheFile))
	if err := files.Remove(filepath.Join(dir, cacheFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := files.SyncFolder(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
