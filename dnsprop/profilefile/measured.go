package profilefile

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/file/textfile"
)

// Limits of a file of measured delays.
const (
	maxMeasured      = 100_000
	maxMeasuredBytes = 4 << 20
	maxLine          = 256
	// maxSeconds keeps a delay from overflowing a Duration. Profiles have lower limits, which are checked
	// later.
	maxSeconds = 1e9
)

// readMeasuredDelays reads a file of delays in seconds, one on each line. It skips empty
// lines and lines that begin with #.
func (p *parser) readMeasuredDelays(name string) (propagation.Empirical, error) {
	f, err := p.files.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.ReadAll(textfile.NewReader(f), maxMeasuredBytes)
	if err == nil {
		// Decode normalizes the line endings.
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var delays []time.Duration
	lines := bufio.NewScanner(strings.NewReader(string(text)))
	lines.Buffer(make([]byte, maxLine), maxLine)
	number := 0
	for lines.Scan() {
		number++
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		s, err := strconv.ParseFloat(line, 64)
		if err != nil || !(s >= 0 && s <= maxSeconds) {
			return nil, fmt.Errorf("%s:%d:1: %q is not a number of seconds", name, number, line)
		}
		if len(delays) == maxMeasured {
			return nil, fmt.Errorf("%s:%d:1: more than %d delays", name, number, maxMeasured)
		}
		delays = append(delays, time.Duration(s*float64(time.Second)).Round(time.Millisecond))
	}
	switch {
	case lines.Err() != nil:
		return nil, fmt.Errorf("%s:%d:1: %w", name, number+1, lines.Err())
	case len(delays) == 0:
		return nil, fmt.Errorf("%s: no delays", name)
	}
	return propagation.NewEmpirical(delays), nil
}
