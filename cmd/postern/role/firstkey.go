package role

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/pki"
)

var accessKeyPair = pattern.Lazy(`^AKIA[A-Z0-9]{16} \S{40}$`)

// readFirstKey returns the access key in a node's --keys. The result is empty if there is no such key.
func readFirstKey(dir string) (aws.Credentials, error) {
	if dir == "" {
		return aws.Credentials{}, nil
	}
	id, idErr := textfile.ReadRaw(filepath.Join(dir, pki.AccessKeyIDName))
	secret, secretErr := textfile.ReadRaw(filepath.Join(dir, pki.SecretAccessKeyName))
	if errors.Is(idErr, fs.ErrNotExist) && errors.Is(secretErr, fs.ErrNotExist) {
		return aws.Credentials{}, nil
	}
	if err := errors.Join(idErr, secretErr); err != nil {
		return aws.Credentials{}, fmt.Errorf("--keys: %w", err)
	}
	key := aws.Credentials{AccessKeyID: strings.TrimSpace(string(id)), SecretAccessKey: strings.TrimSpace(string(secret))}
	if !accessKeyPair().MatchString(key.AccessKeyID + " " + key.SecretAccessKey) {
		return aws.Credentials{}, fmt.Errorf("--keys %s: %s must contain AKIA and 16 capitals or digits, and %s must contain 40 characters",
			dir, pki.AccessKeyIDName, pki.SecretAccessKeyName)
	}
	return key, nil
}
