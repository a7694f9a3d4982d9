package mapping

import (
	"bytes"
	"errors"
	"strconv"
	"sync"
)

var errNoStatus = errors.New("mock integration: the request template has no integer statusCode")

// Mock runs a MOCK integration. The request template names a status, and the integration response is
// selected as if a backend had returned that status. On success Mock adds the response headers to header.
func (i *Integration) Mock(in *Input, header map[string][]string) (Reply, error) {
	t, err := i.template(in)
	if err == nil {
		err = i.convertBody(in)
	}
	if err != nil {
		return Reply{}, err
	}
	status, err := t.mockStatus(in)
	if err != nil {
		return Reply{}, err
	}
	r, err := i.Response(status)
	if err != nil {
		return Reply{}, err
	}
	return r.Reply(in, &Result{}, header)
}

var outputs = sync.Pool{New: func() any { return new([]byte) }}

// mockStatus returns the status named in the output of a MOCK's request template. Without a template, the
// status is read from the request body.
func (t *template) mockStatus(in *Input) (int, error) {
	var status int
	var ok bool
	switch {
	case !t.replaces():
		status, ok = mockStatus(in.Body)
	case t.constant:
		status, ok = t.status, t.hasStatus
	case t.err != nil:
		return 0, t.err
	default:
		// The output is discarded, so its buffer can be reused by the next request.
		room := outputs.Get().(*[]byte)
		text, err := t.renderTo((*room)[:0], in, in.Body, ofRequest)
		if err == nil {
			status, ok = mockStatus(text)
		}
		if cap(text) <= maxRoom {
			*room = text
			outputs.Put(room)
		}
		if err != nil {
			return 0, err
		}
	}
	if !ok {
		return 0, errNoStatus
	}
	return status, nil
}

// mockStatus finds the statusCode in the output of a MOCK's template. The output
// is JSON, but like API Gateway it accepts names with single quotes or none.
func mockStatus(text []byte) (status int, ok bool) {
	s := scanner{text: text}
	if !s.skip('{') {
		return 0, false
	}
	for !s.skip('}') {
		name, ok := s.scalar()
		if !ok || !s.skip(':') {
			return 0, false
		}
		start := s.at
		if !s.value(0) {
			return 0, false
		}
		if string(name) == "statusCode" {
			n, err := strconv.Atoi(string(bytes.TrimSpace(s.text[start:s.at])))
			return n, err == nil
		}
		s.skip(',')
	}
	return 0, false
}

// scanner reads lenient JSON.
type scanner struct {
	text []byte
	at   int
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

// endsWord has the characters that end a bare word.
var endsWord = [256]bool{
	' ': true, '\t': true, '\r': true, '\n': true,
	',': true, ':': true, '"': true, '\'': true,
	'{': true, '}': true, '[': true, ']': true,
}

func (s *scanner) space() {
	for s.at < len(s.text) && isSpace(s.text[s.at]) {
		s.at++
	}
}

func (s *scanner) skip(c byte) bool {
	s.space()
	if s.at < len(s.text) && s.text[s.at] == c {
		s.at++
		return true
	}
	return false
}

// scalar reads a string in single or double quotes, or a bare word.
func (s *scanner) scalar() ([]byte, bool) {
	s.space()
	if s.at == len(s.text) {
		return nil, false
	}
	start := s.at
	if q := s.text[s.at]; q == '"' || q == '\'' {
		for s.at++; s.at < len(s.text); s.at++ {
			switch s.text[s.at] {
			case '\\':
				s.at++
			case q:
				s.at++
				return s.text[start+1 : s.at-1], true
			}
		}
		// The string is unterminated. Reset the position to the end, because skipping an escaped character
		// may have moved it past the end.
		s.at = len(s.text)
		return nil, false
	}
	for s.at < len(s.text) && !endsWord[s.text[s.at]] {
		s.at++
	}
	return s.text[start:s.at], s.at > start
}

const maxMockDepth = 64

// value skips one value.
func (s *scanner) value(depth int) bool {
	if depth > maxMockDepth {
		return false
	}
	switch {
	case s.skip('{'):
		for !s.skip('}') {
			if _, ok := s.scalar(); !ok || !s.skip(':') || !s.value(depth+1) {
				return false
			}
			s.skip(',')
		}
		return true
	case s.skip('['):
		for !s.skip(']') {
			if !s.value(depth + 1) {
				return false
			}
			s.skip(',')
		}
		return true
	}
	_, ok := s.scalar()
	return ok
}
