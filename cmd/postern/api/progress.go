package api

import (
	"io"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// progress shows the state of a long measurement on standard error. A terminal gets one line that is
// redrawn. Any other output, such as a CI log, gets a new line now and then.
type progress struct {
	out io.Writer
	// screen is nil if out is not a terminal.
	screen  *cli.Screen
	printed time.Time
}

// logEvery is the time between two lines of progress in a log.
const logEvery = 10 * time.Second

func newProgress(g *cli.Globals) *progress {
	p := &progress{out: g.Stderr}
	switch {
	case g.Output == "json":
		p.out = io.Discard
	case cli.IsTerminal(g.Stderr):
		p.screen = &cli.Screen{W: g.Stderr}
	}
	return p
}

func (p *progress) show(text string) {
	switch {
	case p.screen != nil:
		p.screen.Draw([]string{text})
	case time.Since(p.printed) >= logEvery:
		p.printed = time.Now()
		cli.Fprintln(p.out, text)
	}
}

// end removes the progress from the terminal.
func (p *progress) end() {
	if p.screen != nil {
		p.screen.Clear()
	}
}
