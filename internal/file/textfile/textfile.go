// Package textfile reads text as editors and shells save it: UTF-8 with or without a byte-order mark, and
// UTF-16, which PowerShell and Notepad write. Every file that a user can write goes through it.
//
// It handles encodings and line endings. Bare carriage returns, which spreadsheets write "for Macintosh",
// become newlines; other line endings are unchanged. It does not check that text without a byte-order mark
// is valid UTF-8, because some formats, such as PEM, allow any bytes between their blocks; Check does that.
// All functions are safe for concurrent use.
package textfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const (
	utf8Mark = "\xef\xbb\xbf"
	gzipMark = "\x1f\x8b"
)

// otherMarks contains the magic bytes of unsupported compression formats. No text file begins with them.
var otherMarks = map[string]string{"\x28\xb5": "zstd", "\xfd7": "xz"}

// MaxBytes limits every file that is read as a whole. A format may have a lower limit.
const MaxBytes = 32 << 20

// SizeError is the error for input that exceeds its limit.
type SizeError struct{ Limit int }

func (e *SizeError) Error() string {
	return fmt.Sprintf("the file has more than %d bytes (%g MiB), which is its limit", e.Limit, float64(e.Limit)/(1<<20))
}

// ReadAll reads r to its end. It returns a *SizeError as soon as r exceeds the limit, so r may be endless.
func ReadAll(r io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if len(data) > limit {
		return nil, &SizeError{Limit: limit}
	}
	return data, err
}

// ReadRaw reads a file of at most MaxBytes without decoding it.
func ReadRaw(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := ReadAll(f, MaxBytes)
	if _, tooLarge := errors.AsType[*SizeError](err); tooLarge {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return data, err
}

// Read reads and decodes a file of at most MaxBytes.
func Read(name string) ([]byte, error) {
	text, err := ReadRaw(name)
	if err != nil {
		return nil, err
	}
	if text, err = Decode(text); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// Decode returns text as UTF-8 without a byte-order mark. Text that is already so
// is returned as it is.
func Decode(text []byte) ([]byte, error) {
	if bytes.HasPrefix(text, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(text, []byte("\x00\x00\xfe\xff")) {
		return nil, errors.New("the text is UTF-32; save it as UTF-8")
	}
	order, wide := utf16Order(text)
	if !wide {
		return withLines(bytes.TrimPrefix(text, []byte(utf8Mark))), nil
	}
	if len(text)%2 != 0 {
		return nil, errors.New("the text is UTF-16, but ends in the middle of a character")
	}
	out, _, err := transform.Bytes(unicode.UTF16(order, unicode.UseBOM).NewDecoder(), text)
	return withLines(out), err
}

// withLines converts carriage returns to newlines if the text contains no newline.
func withLines(text []byte) []byte {
	if bytes.IndexByte(text, '\r') < 0 || bytes.IndexByte(text, '\n') >= 0 {
		return text
	}
	return bytes.ReplaceAll(text, []byte{'\r'}, []byte{'\n'})
}

// utf16Order reports whether text is UTF-16, and returns its byte order. If there is no byte-order mark, it
// looks for a zero among the first two bytes. An ASCII character in UTF-16 has a zero byte, whose position
// gives the byte order, whereas UTF-8 text never has a zero there.
func utf16Order(text []byte) (order unicode.Endianness, wide bool) {
	switch {
	case len(text) < 2:
		return order, false
	case text[0] == 0xfe && text[1] == 0xff, text[0] == 0 && text[1] != 0:
		return unicode.BigEndian, true
	case text[0] == 0xff && text[1] == 0xfe, text[0] != 0 && text[1] == 0:
		return unicode.LittleEndian, true
	}
	return order, false
}

// ByteError is the position of a byte that is not valid UTF-8, counted from 1. The usual cause is a Windows
// editor that saved the file in a legacy code page.
type ByteError struct {
	Line, Column int
	Byte         byte
}

func (e *ByteError) Error() string { return fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Message()) }

// Message returns the error without the position.
func (e *ByteError) Message() string {
	return fmt.Sprintf("the byte 0x%02x is not UTF-8; save the file as UTF-8", e.Byte)
}

// Check returns a *ByteError for the first byte that is not UTF-8.
func Check(text []byte) error {
	if e := check(text); e != nil {
		// Return the error only if it is non-nil, to avoid a typed nil.
		return e
	}
	return nil
}

func check(text []byte) *ByteError {
	if utf8.Valid(text) {
		return nil
	}
	line, column := 1, 1
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == utf8.RuneError && size == 1:
			return &ByteError{line, column, text[0]}
		case r == '\n':
			line, column = line+1, 1
		default:
			column++
		}
		text = text[size:]
	}
	return nil
}

// NewReader returns a reader that converts r to UTF-8 without a byte-order mark, for text that is too large
// to hold in memory. It also decompresses gzip, since such text is often a compressed log. It inspects only
// the first bytes, so UTF-8 is read without copying, and reading a line never waits for later input.
func NewReader(r io.Reader) io.Reader { return &reader{in: r} }

type reader struct {
	in io.Reader
	// text is nil until the encoding is known.
	text io.Reader
}

func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		if err := r.begin(); err != nil {
			return 0, err
		}
	}
	return r.text.Read(p)
}

func (r *reader) begin() error {
	start := make([]byte, len(utf8Mark))
	n, err := io.ReadAtLeast(r.in, start, 2)
	if err == nil && n == 2 && string(start[:n]) == utf8Mark[:n] {
		var more int
		more, err = io.ReadFull(r.in, start[n:])
		n += more
	}
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	start = start[:n]
	if bytes.HasPrefix(start, []byte(gzipMark)) {
		unpacked, err := gzip.NewReader(io.MultiReader(bytes.NewReader(start), r.in))
		if err != nil {
			return fmt.Errorf("unpack: %w", err)
		}
		r.text = &reader{in: unpacked}
		return nil
	}
	for mark, program := range otherMarks {
		if bytes.HasPrefix(start, []byte(mark)) {
			return fmt.Errorf("the text is compressed by %s; unpack it first, or use gzip", program)
		}
	}
	if order, wide := utf16Order(start); wide {
		r.text = transform.NewReader(io.MultiReader(bytes.NewReader(start), r.in), unicode.UTF16(order, unicode.UseBOM).NewDecoder())
		return nil
	}
	r.text = io.MultiReader(bytes.NewReader(bytes.TrimPrefix(start, []byte(utf8Mark))), r.in)
	return nil
}
