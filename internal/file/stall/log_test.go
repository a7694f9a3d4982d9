package stall

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedLogQueuesAndThenDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, pipe := io.Pipe()
		log := NewLog(pipe)
		line := strings.Repeat("x", 1023) + "\n"
		// The first line is already being written when the queue fills.
		kept := 1 + maxQueuedBytes/len(line)
		began := time.Now()
		for range kept + 7 {
			_, _ = io.WriteString(log, line)
		}
		if waited := time.Since(began); waited != linePatience {
			t.Errorf("the writers waited for %v, want %v", waited, linePatience)
		}
		go func() {
			log.Flush()
			pipe.Close()
		}()
		text, _ := io.ReadAll(collector)
		note, isComplete := strings.CutPrefix(string(text), strings.Repeat(line, kept))
		if !isComplete || !strings.HasSuffix(note, `"lines":7}`+"\n") {
			t.Errorf("the log has %d bytes, want %d lines and a note about 7 more", len(text), kept)
		}
	})
}
