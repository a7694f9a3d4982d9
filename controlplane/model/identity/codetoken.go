package identity

import (
	"encoding/base64"
	"encoding/binary"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/pki"
)

// CodePath is the path prefix of a link to a function's code. A token from CodeToken follows it. The prefix
// cannot collide with a bucket name.
const CodePath = "/_postern/code/"

// codeLifetime is how long a link to the code of a function is valid, as on AWS.
const codeLifetime = 10 * time.Minute

const codePlace = "function-code"

// CodeToken returns a token that lets its bearer download a function's code from any node. sha256 is the
// hash of the code archive.
func CodeToken(k *pki.Keyring, sha256 []byte, now time.Time) string {
	content := binary.BigEndian.AppendUint64(nil, uint64(now.Add(codeLifetime).Unix()))
	keyID, box := k.Seal(append(content, sha256...), codePlace)
	return keyID + "/" + base64.RawURLEncoding.EncodeToString(box)
}

// OpenCodeToken returns the hash in a token. ok is false if the token has expired or does not come from CodeToken.
func OpenCodeToken(k *pki.Keyring, token string, now time.Time) (sha256 []byte, ok bool) {
	keyID, encoded, _ := strings.Cut(token, "/")
	box, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return nil, false
	}
	content, err := k.Open(keyID, box, codePlace)
	if err != nil || len(content) < 8 || now.Unix() >= int64(binary.BigEndian.Uint64(content)) {
		return nil, false
	}
	return content[8:], true
}
