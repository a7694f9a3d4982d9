package sigv4

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	// Algorithm begins the Authorization header of a signed request.
	Algorithm = "AWS4-HMAC-SHA256"
	// maxSkew is how far the clock of a signer may be off.
	maxSkew = 5 * time.Minute
	// MaxExpires is the longest lifetime of a presigned URL.
	MaxExpires = 7 * 24 * time.Hour
	// Unsigned is the payload hash of a body that the signature does not cover.
	Unsigned = "UNSIGNED-PAYLOAD"

	terminator = "aws4_request"
	dateLayout = "20060102"
	timeLayout = "20060102T150405Z"
	maxKeyID   = 128
	// maxHeaders limits the number of signed headers.
	maxHeaders = 100
	// maxCredNote is the maximum number of bytes of a header that an error message quotes.
	maxCredNote = 512
)

// Claim holds the unverified signature parameters of a request, such as its access key, scope and time. Its
// byte slices are valid until the Verifier parses the next request.
type Claim struct {
	KeyID, Date, Region, Service []byte
	// Token is the session token. It is empty for a long-term key.
	Token []byte
	// Time is when the request was signed, to the second.
	Time time.Time
	// Presigned is set if the signature is in the query. Expires is how long it is
	// valid then.
	Presigned bool
	Expires   time.Duration

	// signed is the list of signed header names, as the client sent it.
	signed    []byte
	signature [32]byte
	// illegible is true if the signature is not 64 lower-case hexadecimal digits. Such a signature never
	// matches.
	illegible bool
}

// Parse extracts a request's signature parameters, such as the access key and scope, without verifying
// them. It returns an error if they are missing or malformed.
func (v *Verifier) Parse(r *http.Request) (*Claim, error) {
	v.text = v.text[:0]
	v.claim = Claim{}
	c := &v.claim
	if values := r.Header["Authorization"]; len(values) > 0 && values[0] != "" {
		if err := v.header(c, values[0], r.Header); err != nil {
			return nil, err
		}
		return c, nil
	}
	if !strings.Contains(r.URL.RawQuery, "X-Amz-Signature=") {
		return nil, &Error{Code: MissingAuthenticationToken, Message: "Missing Authentication Token"}
	}
	if err := v.query(c, r.URL.RawQuery); err != nil {
		return nil, err
	}
	return c, nil
}

// header reads `AWS4-HMAC-SHA256 Credential=…, SignedHeaders=…, Signature=…`. The
// spaces after the commas are optional, and the parts may be in any order.
func (v *Verifier) header(c *Claim, value string, h http.Header) error {
	// As on AWS, the form of the header is checked before the name of the algorithm.
	algorithm, rest := value, ""
	if end := strings.IndexAny(value, " \t"); end >= 0 {
		algorithm, rest = value[:end], value[end:]
	}
	if strings.Contains(algorithm, "=") {
		return incomplete("Authorization header must begin with the algorithm name, which cannot include an equal-sign "+
			"(hashed with SHA-256 and encoded with Base64): '%s'.", hashed(value))
	}
	var credential, signature string
	var signed string
	for len(rest) > 0 {
		var part string
		part, rest, _ = strings.Cut(rest, ",")
		part = strings.Trim(part, " \t")
		if part == "" {
			continue
		}
		name, text, ok := strings.Cut(part, "=")
		if !ok {
			return noPair(value)
		}
		switch name {
		case "Credential":
			credential = text
		case "SignedHeaders":
			signed = text
		case "Signature":
			signature = text
		}
	}
	date := first(h["X-Amz-Date"])
	if date == "" {
		date = first(h["Date"])
	}
	missing := ""
	for _, part := range [...]struct{ text, name string }{
		{credential, "'Credential' parameter"}, {signature, "'Signature' parameter"}, {signed, "'SignedHeaders' parameter"},
		{date, "existence of either a 'X-Amz-Date' or a 'Date' header"},
	} {
		if part.text == "" {
			missing += "Authorization header requires " + part.name + ". "
		}
	}
	if missing != "" {
		return incomplete("%s(Hashed with SHA-256 and encoded with Base64) Authorization=%s", missing, hashed(value))
	}
	if algorithm != Algorithm {
		return incomplete("Unsupported AWS 'algorithm': '%s'.", quoted(algorithm))
	}
	c.Token = v.keep(first(h["X-Amz-Security-Token"]))
	c.signed = v.keep(signed)
	if err := c.credential(v.keep(credential)); err != nil {
		return err
	}
	c.sign(v.keep(signature))
	return c.at(v.keep(date))
}

// query parses the signature parameters in the query of a presigned URL into c. If a parameter occurs
// twice, its first value is used.
func (v *Verifier) query(c *Claim, raw string) error {
	c.Presigned = true
	var algorithm, credential, signature, date, expires []byte
	for raw != "" {
		var part string
		part, raw, _ = strings.Cut(raw, "&")
		name, value, _ := strings.Cut(part, "=")
		var into *[]byte
		switch name {
		case "X-Amz-Algorithm":
			into = &algorithm
		case "X-Amz-Credential":
			into = &credential
		case "X-Amz-Signature":
			into = &signature
		case "X-Amz-Date":
			into = &date
		case "X-Amz-Expires":
			into = &expires
		case "X-Amz-SignedHeaders":
			into = &c.signed
		case "X-Amz-Security-Token":
			into = &c.Token
		default:
			continue
		}
		if *into == nil {
			start := len(v.text)
			v.text = unescape(v.text, value)
			*into = v.text[start:len(v.text):len(v.text)]
		}
	}
	missing := ""
	for _, part := range [...]struct {
		text []byte
		name string
	}{
		{algorithm, "Algorithm"},
		{credential, "Credential"},
		{signature, "Signature"},
		{c.signed, "SignedHeaders"},
		{date, "Date"},
	} {
		if len(part.text) == 0 {
			missing += "AWS query-string parameters must include 'X-Amz-" + part.name + "'. "
		}
	}
	if missing != "" {
		return incomplete("%sRe-examine the query-string parameters.", missing)
	}
	if string(algorithm) != Algorithm {
		return incomplete("Unsupported AWS 'algorithm': '%s'.", quoted(string(algorithm)))
	}
	if err := c.credential(credential); err != nil {
		return err
	}
	if err := c.lastFor(expires); err != nil {
		return err
	}
	c.sign(signature)
	return c.at(date)
}

// keep copies a text to the buffer that the Claim's slices point to.
func (v *Verifier) keep(s string) []byte {
	start := len(v.text)
	v.text = append(v.text, s...)
	return v.text[start:len(v.text):len(v.text)]
}

// credential parses a credential such as KEY/20150830/us-east-1/service/aws4_request into the claim's
// access key ID, date, region and service.
func (c *Claim) credential(text []byte) error {
	whole := text
	var parts [4][]byte
	for i := range parts {
		at := bytes.LastIndexByte(text, '/')
		if at < 0 {
			return incomplete("Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, got '%s'", quoted(string(whole)))
		}
		parts[i], text = text[at+1:], text[:at]
	}
	c.KeyID = text
	c.Date = parts[3]
	c.Region = parts[2]
	c.Service = parts[1]
	switch {
	case bytes.IndexByte(text, '/') >= 0:
		return incomplete("Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, got '%s'", quoted(string(whole)))
	case len(text) == 0 || len(text) > maxKeyID:
		return incomplete("Credential has no access key id of 1 to %d characters", maxKeyID)
	case string(parts[0]) != terminator:
		return invalid("Credential should be scoped with a valid terminator: '%s', not '%s'.", terminator, quoted(string(parts[0])))
	}
	return nil
}

// sign parses the signature. A malformed signature is not an error here: Verify rejects it, and its error
// shows what should have been signed.
func (c *Claim) sign(signature []byte) {
	// Check the length, so that a longer string is not accepted for its first 64 digits.
	if c.illegible = len(signature) != hex.EncodedLen(len(c.signature)); c.illegible {
		return
	}
	for i := range c.signature {
		high, low := lowerHex(signature[2*i]), lowerHex(signature[2*i+1])
		if high > 15 || low > 15 {
			c.illegible = true
			return
		}
		c.signature[i] = high<<4 | low
	}
}

// lowerHex returns the value of a hexadecimal digit, or more than 15 if c is none.
// AWS writes digits in lower case, and signers must do the same.
func lowerHex(c byte) byte {
	switch {
	case '0' <= c && c <= '9':
		return c - '0'
	case 'a' <= c && c <= 'f':
		return c - 'a' + 10
	}
	return 0xff
}

// at reads the time of the signature, in the format of X-Amz-Date or as an HTTP
// date.
func (c *Claim) at(text []byte) error {
	t, ok := basicTime(text)
	if !ok {
		var err error
		if t, err = http.ParseTime(string(text)); err != nil || c.Presigned {
			return incomplete("Date must be in ISO-8601 'basic format'. Got '%s'. See http://en.wikipedia.org/wiki/ISO_8601", quoted(string(text)))
		}
	}
	c.Time = t.UTC()
	var day [8]byte
	if string(c.Time.AppendFormat(day[:0], dateLayout)) != string(c.Date) {
		return invalid("Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: '%s' != '%s', from '%s'.",
			quoted(string(c.Date)), c.Time.Format(dateLayout), c.Time.Format(timeLayout))
	}
	return nil
}

// basicTime reads a time such as 20150830T123600Z.
func basicTime(b []byte) (time.Time, bool) {
	// time.Parse would also accept fractions of a second.
	if len(b) != len(timeLayout) {
		return time.Time{}, false
	}
	t, err := time.Parse(timeLayout, string(b))
	return t, err == nil
}

// lastFor sets c.Expires, the lifetime of a presigned URL, from the value of X-Amz-Expires. It returns an error if that value
// is invalid, or is missing for S3, the only service that requires it. For other services, the lifetime defaults to maxSkew,
// because API Gateway accepts such a URL for as long as it accepts a signed header (https://stackoverflow.com/a/66961500).
func (c *Claim) lastFor(expires []byte) error {
	if expires == nil && string(c.Service) != "s3" {
		c.Expires = maxSkew
		return nil
	}
	if len(expires) == 0 {
		return incomplete("AWS query-string parameters must include 'X-Amz-Expires'. Re-examine the query-string parameters.")
	}
	n, err := strconv.ParseUint(string(expires), 10, 32)
	if c.Expires = time.Duration(n) * time.Second; err != nil || n == 0 || c.Expires > MaxExpires {
		return incomplete("X-Amz-Expires must be a number of seconds from 1 to %d: '%s'.",
			int(MaxExpires/time.Second), quoted(string(expires)))
	}
	return nil
}

// CheckTime returns an error if the signature has expired, or if its time is in the
// future.
func (c *Claim) CheckTime(now time.Time) error {
	now = now.UTC().Truncate(time.Second)
	life := maxSkew
	if c.Presigned {
		life = c.Expires
	}
	switch oldest := now.Add(-life); {
	case c.Time.Before(oldest):
		return invalid("Signature expired: %s is now earlier than %s (%s - %s.)",
			c.Time.Format(timeLayout), oldest.Format(timeLayout), now.Format(timeLayout), minutes(life))
	case c.Time.After(now.Add(maxSkew)):
		return invalid("Signature not yet current: %s is still later than %s (%s + %s.)",
			c.Time.Format(timeLayout), now.Add(maxSkew).Format(timeLayout), now.Format(timeLayout), minutes(maxSkew))
	}
	return nil
}

func minutes(d time.Duration) string {
	if d%time.Minute == 0 {
		return strconv.Itoa(int(d/time.Minute)) + " min"
	}
	return strconv.Itoa(int(d/time.Second)) + " s"
}

// CheckScope returns an error if the signature is for another region or service.
func (c *Claim) CheckScope(region, service string) error {
	switch {
	case string(c.Region) != region:
		return invalid("Credential should be scoped to a valid region. ")
	case string(c.Service) != service:
		return invalid("Credential should be scoped to correct service: '%s'. ", service)
	}
	return nil
}

func first(values []string) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// noPair returns AWS's "Invalid key=value pair" error for an Authorization header that is not a
// signature. The wording is kept because clients match on it, but the header's value is shown only as a
// hash.
func noPair(authorization string) *Error {
	return incomplete("Invalid key=value pair (missing equal-sign) in Authorization header "+
		"(hashed with SHA-256 and encoded with Base64): '%s'.", hashed(authorization))
}

// hashed returns the hash that errors show in place of an Authorization header. The header can be a token
// for another service, and errors are logged.
func hashed(authorization string) string {
	sum := sha256.Sum256([]byte(strings.Trim(authorization, " \t")))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// quoted shortens a text for an error that quotes it.
func quoted(s string) string {
	if len(s) > maxCredNote {
		return s[:maxCredNote]
	}
	return s
}

// Error is a signature error, with AWS's code and message.
type Error struct {
	// Code is AWS's error code. In some protocols it ends in "Exception".
	Code    Code
	Message string
}

// Code is AWS's error code for a rejected signature.
type Code string

// AWS's error codes.
const (
	MissingAuthenticationToken Code = "MissingAuthenticationToken"
	IncompleteSignature        Code = "IncompleteSignature"
	InvalidSignature           Code = "InvalidSignature"
)

func (e *Error) Error() string { return e.Message }

func incomplete(format string, args ...any) *Error {
	return &Error{IncompleteSignature, fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *Error {
	return &Error{InvalidSignature, fmt.Sprintf(format, args...)}
}

func mismatch() *Error {
	return &Error{InvalidSignature, "The request signature we calculated does not match the signature you provided. " +
		"Check your AWS Secret Access Key and signing method. Consult the service documentation for details."}
}

// Covers reports whether a header is among the signed headers. name must be in lower case.
func (c *Claim) Covers(name string) bool {
	for signed := range strings.SplitSeq(string(c.signed), ";") {
		if signed == name {
			return true
		}
	}
	return false
}
