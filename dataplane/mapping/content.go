package mapping

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// binaryTypes are the media types that an API treats as binary, such as image/png, image/*
// and */*. They determine how
// bodies are converted (API Gateway Developer Guide, "Content type conversions in API
// Gateway").
type binaryTypes []string

func (b binaryTypes) match(contentType string) bool {
	if len(b) == 0 {
		return false
	}
	t := MediaType(contentType)
	kind, _, _ := strings.Cut(t, "/")
	return slices.ContainsFunc(b, func(s string) bool { return s == "*/*" || strings.EqualFold(s, t) || strings.EqualFold(s, kind+"/*") })
}

// conversion is how a body is converted between client and backend.
type conversion uint8

const (
	// keep passes a binary body through unchanged.
	keep conversion = iota
	// asText decodes the body as UTF-8 text.
	asText
	// encode encodes the body as base64.
	encode
	// decode decodes the body from base64.
	decode
)

// needsWhole reports whether the conversion needs the whole body and so can't be streamed.
func (c conversion) needsWhole() bool { return c == encode || c == decode }

const (
	toBinary = "CONVERT_TO_BINARY"
	toText   = "CONVERT_TO_TEXT"
)

// ofRequest returns the conversion for a request's body.
func (b binaryTypes) ofRequest(handling, contentType string) conversion {
	switch binary := b.match(contentType); {
	case binary && handling == toText:
		return encode
	case binary:
		return keep
	case handling == toBinary:
		return decode
	}
	return asText
}

// ofResponse returns the conversion for a response's body. handling is the integration response's
// contentHandling, which decides if it is set. Otherwise the first media type in the request's Accept
// header decides.
func (b binaryTypes) ofResponse(handling, contentType string, accept []string) conversion {
	if len(b) == 0 && handling == "" {
		return asText
	}
	binary := b.match(contentType)
	wanted := false
	if handling == "" {
		first := ""
		if len(accept) > 0 {
			first, _, _ = strings.Cut(accept[0], ",")
		}
		wanted = b.match(first)
	}
	switch {
	case !binary && (handling == toBinary || wanted):
		return decode
	case binary && (handling == toText || handling == "" && !wanted):
		return encode
	case !binary:
		return asText
	}
	return keep
}

var (
	errBase64 = errors.New("body is not base64")
	errBinary = errors.New("the request's content type is in binaryMediaTypes, and a template can't transform a binary body: set the integration's contentHandling to CONVERT_TO_TEXT")
)

// convert applies the conversion to the body of a request or response. If decoding it as UTF-8 replaces
// invalid bytes, convert sets in.Damaged.
func (c conversion) convert(in *Input, body []byte) ([]byte, error) {
	switch c {
	case asText:
		return in.text(body), nil
	case encode:
		return base64.StdEncoding.AppendEncode(nil, body), nil
	case decode:
		// A function returns its body as a JSON string, so the quotes are trimmed.
		out, err := base64.StdEncoding.AppendDecode(nil, bytes.Trim(bytes.TrimSpace(body), `"`))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", errBase64, err)
		}
		return out, nil
	}
	return body, nil
}
