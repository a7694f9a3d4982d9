package role

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/posternhq/postern/internal/pki"
)

// cacheFlags are common to the roles that can keep a snapshot on disk.
type cacheFlags struct {
	CacheKey  string `name:"cache-key" help:"File with the key that encrypts the snapshot on disk. It is created if it does not exist. By default it is next to the TLS key, with the extension .seal, or with --keys in the data directory." placeholder:"FILE"`
	Ephemeral bool   `help:"Store nothing on disk, and leave the cluster when stopped. If the process vanishes, its registration expires after --max-staleness. It cannot start serving without the control plane."`
}

// checkStorage returns an error unless the process has either a data directory or --ephemeral.
func (c *cacheFlags) checkStorage(f *flags) error {
	switch {
	case !c.Ephemeral && f.Data == "":
		return errors.New("missing flags: --data=DIR, or --ephemeral")
	case c.Ephemeral && f.Data == "" && f.Keys == "" && f.CertFile == "":
		return errors.New("--ephemeral: requires --keys, with a directory from `postern admin keys create`")
	case c.Ephemeral && c.CacheKey != "":
		return errors.New("--cache-key: an ephemeral process stores no snapshot, so omit this flag")
	}
	return nil
}

// cacheDir creates and locks the directory of the snapshot. An ephemeral process has no directory.
func (c *cacheFlags) cacheDir(f *flags, parts ...string) (dir string, unlock func() error, err error) {
	if c.Ephemeral {
		return "", func() error { return nil }, nil
	}
	return f.folder(parts...)
}

// seal returns the key that encrypts the snapshot on disk, or nil for an ephemeral process.
func (c *cacheFlags) seal(f *flags, role pki.Role, identity *pki.Identity) (*pki.Keyring, error) {
	switch {
	case c.Ephemeral:
		return nil, nil
	case c.CacheKey != "":
		return pki.LoadOrCreateKeyring(c.CacheKey)
	case f.Keys != "":
		dir := filepath.Join(f.Data, "pki")
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("create data directory: %w", err)
		}
		return pki.LoadOrCreateKeyring(filepath.Join(dir, string(role)+"-"+f.ID+".seal"))
	}
	k, err := identity.Keyring()
	if err != nil {
		return nil, fmt.Errorf("%w (--cache-key sets another file for this key)", err)
	}
	return k, nil
}
