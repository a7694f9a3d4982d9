package traffic

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/net/http/httpguts"
)

// ParseHeaders parses headers of the form "NAME: VALUE".
func ParseHeaders(lines []string) (http.Header, error) {
	header := http.Header{}
	for _, line := range lines {
		name, value, found := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		if !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("header %q: must be NAME: VALUE", line)
		}
		if strings.EqualFold(name, "Host") {
			return nil, errors.New("header Host: the target determines the host name; `postern api bench` and `chaos sweep` accept a URL")
		}
		header.Add(name, value)
	}
	return header, nil
}

// Signer returns a function that signs requests with the given body, using Signature Version 4.
func Signer(config aws.Config, body []byte) func(*http.Request) error {
	sum := sha256.Sum256(body)
	hash := hex.EncodeToString(sum[:])
	signer := v4.NewSigner()
	keys := aws.NewCredentialsCache(config.Credentials)
	return func(r *http.Request) error {
		key, err := keys.Retrieve(r.Context())
		if err != nil {
			return fmt.Errorf("sign the request: %w", err)
		}
		return signer.SignHTTP(r.Context(), key, r, hash, "execute-api", config.Region, time.Now())
	}
}
