package sigv4

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
)

// maxScope limits the total length of date, region and service, so that a string to
// sign fits into maxMessage.
const maxScope = 512

// Verifier parses and verifies one request after another. The zero value is ready
// to use. It reuses its buffers, so it allocates nothing once they have grown. It
// is not safe for concurrent use.
type Verifier struct {
	// Routed is set if the request's path determines what is called, as at an API gateway. The signature
	// must then cover the path exactly as it was sent. If signatures over the normalized path were
	// accepted, one for /b would also be valid for /a/../b, which is a different route.
	Routed bool
	// Stored selects Amazon S3's signing rules: the path is signed as it was sent, without being escaped
	// again, and the payload hash is taken from the X-Amz-Content-Sha256 header. The code that reads the
	// body must verify the body against that hash.
	Stored bool

	claim Claim
	// text is the buffer into which the byte slices of the parsed Claim point.
	text []byte
	// buf is the buffer in which the canonical request is built.
	buf []byte
	// arena is the buffer that holds the escaped query parameters.
	arena  []byte
	sorted []param
	name   []byte
}

// Payload is the hash of a request's body.
type Payload = [sha256.Size]byte

// Empty is the hash of an empty body.
var Empty Payload = sha256.Sum256(nil)

// NeedsBody reports whether the signature covers the body, so that Verify needs
// its hash.
func NeedsBody(r *http.Request) bool { return first(r.Header["X-Amz-Content-Sha256"]) != Unsigned }

// Verify checks the signature of the request that was last passed to Parse. key is the signing key for the
// request's access key and scope, and body is the hash of its body. Verify does not check the signature's
// time and scope.
func (v *Verifier) Verify(r *http.Request, key *Key, body Payload) error {
	if len(v.claim.Date)+len(v.claim.Region)+len(v.claim.Service) > maxScope {
		return mismatch()
	}
	forms := [...]form{{}, {normal: true}, {bare: true}, {normal: true, bare: true}}
	err := error(nil)
	for _, f := range forms {
		if f.normal && (v.Routed || ordinary(sentPath(r))) || f.bare && (!v.claim.Presigned || len(v.claim.Token) == 0) {
			continue
		}
		var ok bool
		if ok, err = v.matches(r, key, &body, f); ok {
			return nil
		}
		if err != nil {
			// Stop here. The error concerns the signed headers or the body, so the other variants of the
			// canonical request would fail in the same way.
			break
		}
	}
	return v.explain(r, &body)
}

// explain returns the error for a signature mismatch, including the strings that should have been signed,
// which help users find their error. They reveal nothing that is not in the request.
//
// The strings are built from the request as it arrived: a signed header that was lost in transit is empty,
// and the payload hash is the body's actual hash, whatever the client states.
func (v *Verifier) explain(r *http.Request, body *Payload) error {
	names := strings.Split(strings.ToLower(string(v.claim.signed)), ";")
	slices.Sort(names)
	v.claim.signed = []byte(strings.Join(slices.Compact(names), ";"))
	b, err := v.canonical(v.buf[:0], r, form{absent: true})
	if v.buf = b; err != nil {
		return err
	}
	if said := first(r.Header["X-Amz-Content-Sha256"]); said == Unsigned || v.Stored {
		b = append(b, cmp.Or(said, Unsigned)...)
	} else {
		b = hex.AppendEncode(b, body[:])
	}
	v.buf = b
	request := string(b)
	v.buf = v.toSign()
	e := mismatch()
	e.Message += strings.ToValidUTF8("\n\nThe Canonical String for this request should have been\n'"+request+
		"'\n\nThe String-to-Sign should have been\n'"+string(v.buf)+"'\n", "\uFFFD")
	return e
}

func (v *Verifier) matches(r *http.Request, key *Key, body *Payload, f form) (bool, error) {
	b, err := v.canonical(v.buf[:0], r, f)
	v.buf = b
	if err != nil {
		return false, err
	}
	if v.Stored {
		v.buf = append(b, cmp.Or(first(r.Header["X-Amz-Content-Sha256"]), Unsigned)...)
	} else if v.buf, err = payload(b, r, body); err != nil {
		return false, err
	}
	v.buf = v.toSign()
	want := mac(key[:], v.buf)
	return subtle.ConstantTimeCompare(want[:], v.claim.signature[:]) == 1 && !v.claim.illegible, nil
}

// toSign returns the string to sign for the canonical request in v.buf, in the same buffer.
func (v *Verifier) toSign() []byte {
	sum := sha256.Sum256(v.buf)
	b := append(v.buf[:0], Algorithm...)
	b = append(b, '\n')
	b = v.claim.Time.AppendFormat(b, timeLayout)
	b = append(b, '\n')
	for _, part := range [...][]byte{v.claim.Date, v.claim.Region, v.claim.Service} {
		b = append(append(b, part...), '/')
	}
	b = append(b, terminator...)
	b = append(b, '\n')
	return hex.AppendEncode(b, sum[:])
}

// payload appends the payload hash to the canonical request. If the header X-Amz-Content-Sha256 states a
// hash, payload returns an error unless it equals the body's actual hash.
func payload(b []byte, r *http.Request, body *Payload) ([]byte, error) {
	said := first(r.Header["X-Amz-Content-Sha256"])
	if said == Unsigned {
		return append(b, said...), nil
	}
	start := len(b)
	b = hex.AppendEncode(b, body[:])
	if said != "" && said != string(b[start:]) {
		return b, mismatch()
	}
	return b, nil
}
