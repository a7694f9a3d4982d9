package sigv4

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Credentials are what a request is signed with. Token is empty for a long-term key.
type Credentials struct{ KeyID, Secret, Token string }

// Signer signs requests to one service. It is safe for concurrent use.
type Signer struct {
	service string
	latest  atomic.Pointer[derived]
}

// derived is a cached signing key, together with the inputs from which it was derived.
type derived struct {
	secret, date, region string
	key                  Key
}

// NewSigner returns a Signer for the service with this signing name.
func NewSigner(service string) *Signer { return &Signer{service: service} }

var verifiers = sync.Pool{New: func() any { return &Verifier{} }}

// Sign signs the request with SigV4 and adds the signature headers. The signature covers Host,
// Content-Type, all headers that begin with X-Amz-, and the body. The names in r.Header must be canonical.
func (s *Signer) Sign(r *http.Request, with Credentials, region string, body Payload, at time.Time) error {
	if len(region)+len(s.service)+len(dateLayout) > maxScope {
		return fmt.Errorf("the region has %d characters", len(region))
	}
	at = at.UTC()
	stamp := at.Format(timeLayout)
	date := stamp[:len(dateLayout)]
	d := s.latest.Load()
	if d == nil || d.date != date || d.region != region || d.secret != with.Secret {
		d = &derived{with.Secret, date, region, DeriveKey(with.Secret, date, region, s.service)}
		s.latest.Store(d)
	}
	r.Header["X-Amz-Date"] = []string{stamp}
	if with.Token != "" {
		r.Header["X-Amz-Security-Token"] = []string{with.Token}
	}

	v, _ := verifiers.Get().(*Verifier)
	defer verifiers.Put(v)
	var room [8]string
	signed := append(room[:0], "host")
	for name := range r.Header {
		if name == "Content-Type" || strings.HasPrefix(name, "X-Amz-") {
			signed = append(signed, strings.ToLower(name))
		}
	}
	slices.Sort(signed)
	names := strings.Join(signed, ";")
	v.text = v.text[:0]
	v.claim = Claim{Date: v.keep(date), Region: v.keep(region), Service: v.keep(s.service), Time: at, signed: v.keep(names)}
	b, err := v.canonical(v.buf[:0], r, form{})
	if err == nil {
		b, err = payload(b, r, &body)
	}
	v.buf = b
	if err != nil {
		return fmt.Errorf("sign: %w", err)
	}
	v.buf = v.toSign()
	signature := mac(d.key[:], v.buf)
	b = append(v.buf[:0], Algorithm...)
	for _, part := range [...]string{
		" Credential=", with.KeyID, "/", date, "/", region, "/", s.service, "/", terminator,
		", SignedHeaders=", names,
		", Signature=",
	} {
		b = append(b, part...)
	}
	v.buf = hex.AppendEncode(b, signature[:])
	r.Header["Authorization"] = []string{string(v.buf)}
	return nil
}
