package forward

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"fmt"
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/aws/sigv4"
)

// AccountHeader selects the account of a request in moto, which cannot derive the account from Postern's
// access keys. Other servers ignore the header.
const AccountHeader = "X-Moto-Account-Id"

// Transport returns a transport that sends Postern's own requests to the target of a service, whatever host
// their URL names. The service must have a target.
func (f *Forwarder) Transport(service string) http.RoundTripper { return transport{f, service} }

type transport struct {
	forwarder *Forwarder
	service   string
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	target := t.forwarder.targets.of(t.service)
	out := r.Clone(r.Context())
	out.URL.Scheme = target.Scheme
	out.URL.Host = target.Host
	out.Header.Add("Via", "1.1 "+pseudonym)
	response, err := t.forwarder.proxy.Transport.RoundTrip(out)
	if err != nil {
		return nil, fmt.Errorf("the server of other services at %s gave no answer: %w", target, err)
	}
	return response, nil
}

// Identity is the principal in whose name Postern sends a request of its own to another server.
type Identity struct {
	Account, Region string
	// Principal is the ARN of the role session, user or stack that the request is made for.
	Principal string
}

// Sign signs a request with SigV4 and names its account. body must be the request's body.
//
// The other server does not know Postern's access keys, so it reads only the service and the region from the
// signature. The temporary credentials are therefore derived from the principal's ARN, and grant nothing in
// Postern.
func (id Identity) Sign(r *http.Request, service string, body []byte, now time.Time) error {
	seed := sha256.Sum256([]byte(id.Principal))
	credentials := sigv4.Credentials{
		KeyID:  "ASIA" + base32.StdEncoding.EncodeToString(seed[:10]),
		Secret: hex.EncodeToString(seed[12:]),
		Token:  hex.EncodeToString([]byte(id.Principal)),
	}
	sum := sha256.Sum256(body)
	if service == "s3" {
		r.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	}
	r.Header.Set(AccountHeader, id.Account)
	return sigv4.NewSigner(service).Sign(r, credentials, id.Region, sum, now)
}
