package dnsprop

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A change that arrived while the server's clock was wrong is acknowledged after the correction, without any query.
func TestVersionsAdvanceAfterAClockCorrection(t *testing.T) {
	for _, offset := range []time.Duration{24 * time.Hour, -24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, "aws")
			<-awaitVersion(l, l.set(aliasName, eni).GetIndex())
			l.ahead.Store(int64(offset))
			if offset > 0 {
				l.expect(internet, aliasName, eni+" 60")
			}
			c := l.set(aliasName, "127.0.0.9")
			synctest.Wait()
			l.ahead.Store(0)
			l.until(insync(t, c).Add(2 * time.Minute))
			l.srv.mu.Lock()
			defer l.srv.mu.Unlock()
			if version := slices.Min(l.srv.tracker.versions); version != c.GetIndex() {
				t.Errorf("offset %v: version = %d, want %d", offset, version, c.GetIndex())
			}
		})
	}
}
