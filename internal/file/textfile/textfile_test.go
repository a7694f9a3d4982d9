package textfile

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

// saved returns text as various programs would save it, keyed by the name of the encoding.
func saved(text string) map[string][]byte {
	wide := func(big bool) []byte {
		var out []byte
		for _, u := range utf16.Encode([]rune("\ufeff" + text)) {
			if big {
				out = append(out, byte(u>>8), byte(u))
			} else {
				out = append(out, byte(u), byte(u>>8))
			}
		}
		return out
	}
	return map[string][]byte{
		"UTF-8": []byte(text), "UTF-8 with a mark": []byte("\ufeff" + text),
		"UTF-16 LE": wide(false), "UTF-16 BE": wide(true),
	}
}

func TestEncodings(t *testing.T) {
	for _, text := range []string{"{\"a\": \"Zürich 🐈\"}\r\n", "-----BEGIN CERTIFICATE-----\n", "a", "ab", "1\n", "x: 1"} {
		for name, raw := range saved(text) {
			if got, err := Decode(raw); err != nil || string(got) != text {
				t.Errorf("%s: %q, %v, want %q", name, got, err, text)
			}
			for _, r := range []io.Reader{bytes.NewReader(raw), iotest.OneByteReader(bytes.NewReader(raw)), iotest.DataErrReader(bytes.NewReader(raw))} {
				if got, err := io.ReadAll(NewReader(r)); err != nil || string(got) != text {
					t.Errorf("%s, in a stream: %q, %v, want %q", name, got, err, text)
				}
			}
			file := filepath.Join(t.TempDir(), "f")
			if err := os.WriteFile(file, raw, 0o600); err != nil {
				t.Fatal(err)
			}
			if got, err := Read(file); err != nil || string(got) != text {
				t.Errorf("%s, in a file: %q, %v, want %q", name, got, err, text)
			}
		}
	}
	for _, empty := range []string{"", "\ufeff"} {
		if got, err := Decode([]byte(empty)); err != nil || len(got) > 0 {
			t.Errorf("Decode(%q) = %q, %v; want an empty result", empty, got, err)
		}
		if got, err := io.ReadAll(NewReader(strings.NewReader(empty))); err != nil || len(got) > 0 {
			t.Errorf("%q, in a stream: %q, %v", empty, got, err)
		}
	}
}

func TestUnreadable(t *testing.T) {
	if err := Check([]byte("a\nZürich\nZ\xfcrich")); err == nil || err.Error() != "3:2: the byte 0xfc is not UTF-8; save the file as UTF-8" {
		t.Error(err)
	}
	if err := Check([]byte("Zürich \ufffd")); err != nil {
		t.Error(err)
	}
}

// TestFirstLineAtOnce checks that the first line can be read before any further input arrives.
func TestFirstLineAtOnce(t *testing.T) {
	in, out := io.Pipe()
	defer out.Close()
	go func() { _, _ = out.Write([]byte("{}\n")) }()
	line := make([]byte, 3)
	if _, err := io.ReadFull(NewReader(in), line); err != nil || string(line) != "{}\n" {
		t.Errorf("first line = %q, %v; want {} and a newline", line, err)
	}
}

func TestCompressedText(t *testing.T) {
	const text = "{\"a\": 1}\r\n{\"a\": 2}\r\n"
	for name, raw := range saved(text) {
		var packed bytes.Buffer
		for _, part := range [][]byte{raw[:4], raw[4:]} { // as rotated logs are joined
			w := gzip.NewWriter(&packed)
			if _, err := w.Write(part); err != nil {
				t.Fatal(err)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := io.ReadAll(NewReader(iotest.OneByteReader(&packed))); err != nil || string(got) != text {
			t.Errorf("%s: %q, %v, want %q", name, got, err, text)
		}
	}
	if _, err := io.ReadAll(NewReader(strings.NewReader(gzipMark + "x"))); err == nil || !strings.Contains(err.Error(), "unpack: ") {
		t.Errorf("a damaged archive: %v", err)
	}
}
