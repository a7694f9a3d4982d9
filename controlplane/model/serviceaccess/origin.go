package serviceaccess

import (
	"encoding/base64"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/pki"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Policies grant access by a request's VPC endpoint, so clients must not be able to claim one. An origin therefore
// travels as a token that is sealed with the cluster's keyring.
const (
	originLabel = "call-origin"
	// originLife allows for differences between the clocks of nodes. Each token is used at once.
	originLife = 15 * time.Minute
)

// SealOrigin sets the expiry of an origin, and returns its token.
func SealOrigin(keys *pki.Keyring, origin *statev1.CallOrigin, now time.Time) (string, error) {
	origin.ExpiresAt = now.Add(originLife).Unix()
	data, err := proto.Marshal(origin)
	if err != nil {
		return "", err
	}
	sealedBy, box := keys.Seal(data, originLabel)
	return sealedBy + "." + base64.RawURLEncoding.EncodeToString(box), nil
}

// OpenOrigin returns the origin in a token, or nil if the token is invalid or has expired.
func OpenOrigin(keys *pki.Keyring, token string, now time.Time) *statev1.CallOrigin {
	sealedBy, text, _ := strings.Cut(token, ".")
	box, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	data, err := keys.Open(sealedBy, box, originLabel)
	origin := &statev1.CallOrigin{}
	if err != nil || proto.Unmarshal(data, origin) != nil || now.Unix() >= origin.GetExpiresAt() {
		return nil
	}
	return origin
}
