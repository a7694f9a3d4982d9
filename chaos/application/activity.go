package application

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// The output of a persistent program shows neither the requests that hang nor the addresses that the program will use
// next. Its lookups and connections show whether it still relies on an answer that DNS has withdrawn.

// activity counts a program's lookups of the URL's host, and its connections to the host's addresses from before the fault.
type activity struct{ lookups, connections int }

// keepsOldAnswer reports whether the program opens connections without resolving the name again. The first few
// connections may follow a lookup from just before the count began.
func (a activity) keepsOldAnswer() bool {
	const connectionsPerLookup = 3
	return a.lookups == 0 && a.connections > connectionsPerLookup
}

// activityLog reads the file to which `postern vpc exec` appends the activity of a persistent program.
type activityLog struct {
	file *os.File
	// unfinished is the beginning of a line whose end has not been written yet.
	unfinished []byte
}

// readNew returns the activity since the previous call. Without a file, there is none.
func (l *activityLog) readNew(target string, addresses []string) (activity, error) {
	var found activity
	if l.file == nil {
		return found, nil
	}
	u, parseErr := url.Parse(target)
	text, readErr := io.ReadAll(l.file)
	if err := errors.Join(parseErr, readErr); err != nil {
		return found, err
	}
	text = slices.Concat(l.unfinished, text)
	end := bytes.LastIndexByte(text, '\n') + 1
	l.unfinished = text[end:]
	for line := range bytes.Lines(text[:end]) {
		var a vpcclient.Activity
		if err := json.Unmarshal(line, &a); err != nil {
			return found, err
		}
		if strings.EqualFold(a.Lookup, strings.TrimSuffix(u.Hostname(), ".")) {
			found.lookups++
		}
		if slices.Contains(addresses, a.Connect) {
			found.connections++
		}
	}
	return found, nil
}

func (l *activityLog) remove() {
	if l.file != nil {
		// A leftover temporary file does no harm.
		_ = errors.Join(l.file.Close(), os.Remove(l.file.Name()))
	}
}
