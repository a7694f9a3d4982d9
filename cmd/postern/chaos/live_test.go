package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestLive(t *testing.T) {
	now := chaos.Now{Left: 12400 * time.Millisecond, Leader: "n2", Calls: 240, Failed: 3}
	now.Outcome.Findings = []verdict.Finding{{Kind: "hypothesis", Name: "Orders are answered", Result: verdict.Held}}
	if got, want := describe(now), `about 12s left · n2 leads · 3 of 240 recent calls failed · holds: "Orders are answered"`; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}

	// A pipe receives only permanent lines.
	var out strings.Builder
	l := newLive(&cli.Globals{Output: "text", Stderr: &out})
	l.show(now)
	l.say("%s: done", "step")
	l.show(now)
	l.end()
	if got := out.String(); got != "    0.0s  step: done\n" {
		t.Errorf("output = %q, want only the line of the finished step", got)
	}

	out.Reset()
	l.renew = true // a terminal
	l.show(now)
	l.say("another")
	l.end()
	if got := out.String(); strings.Count(got, "12s left") != 2 || !strings.HasSuffix(got, "\033[1A\033[J") {
		t.Errorf("output = %q, want the countdown drawn twice and then erased", got)
	}
}
