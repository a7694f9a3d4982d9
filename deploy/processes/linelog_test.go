package processes

import (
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
