package processes

import (
	"io"
	"strings"
	"testing"
)

func TestLineLog(t *testing.T) {
	var written strings.Builder
	log := NewLineLog(&written)
	log.Hide = strings.NewReplacer("secret", "REDACTED").Replace
	for _, part := range []string{"a sec", "ret\n\nsecond\n", strings.Repeat("x", maxLogLine)} {
		if _, err := log.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if got := written.String(); strings.Count(got, "\n") != 3 || !strings.HasPrefix(log.Tail(), "a REDACTED | second | xxx") {
		t.Errorf("got %.300s", got)
	}
}

func TestTailKeepsTheCauseAboveAStackTrace(t *testing.T) {
	log := NewLineLog(io.Discard)
	output := strings.Repeat("starting\n", 100) + "Error: Cannot find module 'express'\n" + strings.Repeat("    at Module.load\n", 20)
	if _, err := io.WriteString(log, output); err != nil {
		t.Fatal(err)
	}
	if got := log.Tail(); !strings.Contains(got, "Cannot find module 'express'") || strings.Count(got, "starting") > 10 {
		t.Errorf("got %s", got)
	}
}
