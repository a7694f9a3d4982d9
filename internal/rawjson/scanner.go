// Package rawjson reads JSON in place, for the paths of a request on which encoding/json is too slow.
//
// It accepts only what encoding/json accepts, with the same meaning, and describes no errors. A caller passes anything that
// this package does not accept to encoding/json.
package rawjson

import "bytes"

// A Scanner stops at valid JSON that exceeds these limits.
const (
	maxDepth          = 100
	maxNumberLength   = 100
	maxExponentDigits = 3
)

// Scanner reads the tokens of a text. Once it has stopped, its methods return zero values.
type Scanner struct {
	Text []byte
	// At is the offset of the next byte. A caller may set it back to read a value again.
	At int

	depth      int
	hasStopped bool
}

// Stop makes the scanner give up, as a syntax error does.
func (s *Scanner) Stop() { s.hasStopped = true }

// HasStopped reports whether the scanner has given up.
func (s *Scanner) HasStopped() bool { return s.hasStopped }

// IsDone reports whether the whole text was read, and is valid.
func (s *Scanner) IsDone() bool { return s.Peek() == 0 && s.At == len(s.Text) && !s.hasStopped }

// Peek skips white space, and returns the next byte, or 0 at the end.
func (s *Scanner) Peek() byte {
	for ; s.At < len(s.Text) && !s.hasStopped; s.At++ {
		if b := s.Text[s.At]; b > ' ' || b != ' ' && b != '\n' && b != '\t' && b != '\r' {
			return b
		}
	}
	return 0
}

// Enter reads the bracket that Peek has returned, and reports whether an element follows before the closing bracket.
func (s *Scanner) Enter(closing byte) bool {
	s.At++
	s.depth++
	if s.depth > maxDepth {
		s.Stop()
	}
	return s.Peek() != closing || s.More(closing)
}

// More reads what follows an element of an array or an object, and reports whether there is another element.
func (s *Scanner) More(closing byte) bool {
	switch s.Peek() {
	case ',':
		s.At++
		return true
	case closing:
		s.At++
		s.depth--
	default:
		s.Stop()
	}
	return false
}

// Name reads the name of a member like Quoted, and its colon.
func (s *Scanner) Name() (content []byte, isEscaped bool) {
	if s.Peek() == '"' {
		if content, isEscaped = s.Quoted(); s.Peek() == ':' {
			s.At++
			return content, isEscaped
		}
	}
	s.Stop()
	return nil, false
}

// isPlain marks the bytes that stand for themselves in a string.
var isPlain = func() (table [256]bool) {
	for b := range table {
		table[b] = b >= ' ' && b != '"' && b != '\\'
	}
	return table
}()

// Quoted reads the string whose quote Peek has returned. It returns the bytes between the quotes.
func (s *Scanner) Quoted() (content []byte, isEscaped bool) {
	text := s.Text[s.At+1:]
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case isPlain[b]:
			continue
		case b == '"':
			s.At += i + 2
			return text[:i], isEscaped
		case b == '\\' && i+1 < len(text) && (unescaped[text[i+1]] != 0 || codeUnit(text[i:]) >= 0):
			isEscaped = true
			i++
			continue
		}
		break
	}
	s.Stop()
	return nil, false
}

// Number reads the number whose first byte Peek has returned. An integer has neither a fraction nor an exponent.
func (s *Scanner) Number() (literal []byte, isInteger bool) {
	begin := s.At
	s.accept('-')
	if !s.accept('0') {
		s.digits()
	}
	integerEnd := s.At
	if s.accept('.') {
		s.digits()
	}
	if s.accept('e') || s.accept('E') {
		if !s.accept('-') {
			s.accept('+')
		}
		if s.digits() > maxExponentDigits {
			s.Stop()
		}
	}
	if s.hasStopped || s.At-begin > maxNumberLength {
		s.Stop()
		return nil, false
	}
	return s.Text[begin:s.At], s.At == integerEnd
}

func (s *Scanner) accept(b byte) bool {
	if s.At < len(s.Text) && s.Text[s.At] == b {
		s.At++
		return true
	}
	return false
}

// digits reads one digit or more, and returns their number.
func (s *Scanner) digits() (n int) {
	for rest := s.Text[s.At:]; n < len(rest) && '0' <= rest[n] && rest[n] <= '9'; {
		n++
	}
	if n == 0 {
		s.Stop()
	}
	s.At += n
	return n
}

func (s *Scanner) keyword(word string) {
	if bytes.HasPrefix(s.Text[s.At:], []byte(word)) {
		s.At += len(word)
	} else {
		s.Stop()
	}
}

// Value reads any value, and returns its text.
func (s *Scanner) Value() []byte {
	first := s.Peek()
	begin := s.At
	switch first {
	case '{':
		for more := s.Enter('}'); more; more = s.More('}') {
			s.Name()
			s.Value()
		}
	case '[':
		for more := s.Enter(']'); more; more = s.More(']') {
			s.Value()
		}
	case '"':
		s.Quoted()
	case 't':
		s.keyword("true")
	case 'f':
		s.keyword("false")
	case 'n':
		s.keyword("null")
	default:
		s.Number()
	}
	if s.hasStopped {
		return nil
	}
	return s.Text[begin:s.At:s.At]
}
