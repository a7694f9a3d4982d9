package reserves

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/sched"
)

func TestInnerErrors(t *testing.T) {
	failed := &served{Class: "failed", ErrorStatus: 503}
	denied := &served{Class: "denied", ErrorStatus: 403}
	for name, test := range map[string]struct {
		// The backend under test causes inner, and the old deployment's backend causes old. Another client sends other.
		inner, old, other *served
		// inner replaces a success once in this many requests. By default, it always does.
		every int
		limit float64
		// want is the status that the doubt names, or 0 for no doubt.
		want int
	}{
		"a failure":                 {inner: failed, want: 503},
		"a denial":                  {inner: denied, want: 403},
		"a backend's throttle":      {inner: &served{Class: "rejected", ErrorStatus: 429}, want: 429},
		"a lookup":                  {inner: &served{Class: "rejected", ErrorStatus: 404}},
		"within the limit":          {inner: failed, every: 15, limit: 0.1},
		"above the limit":           {inner: failed, every: 5, limit: 0.1, want: 503},
		"another client":            {other: failed},
		"beside another failure":    {inner: denied, other: failed, want: 403},
		"beside the same failure":   {inner: failed, other: failed, want: 503},
		"beside a busy client":      {inner: failed, other: &served{Count: 100}, limit: 0.1, want: 503},
		"another gate":              {inner: &served{Class: "failed", ErrorStatus: 503, FromGate: true}},
		"an old failure":            {inner: failed, old: failed},
		"an old failure that moves": {inner: &served{Class: "failed", ErrorStatus: 503, SourceAddress: "10.0.0.9"}, old: failed},
		"another status":            {inner: denied, old: failed, want: 403},
	} {
		for _, isRollout := range []bool{false, true} {
			if test.old != nil && !isRollout {
				continue
			}
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				defer stop()
				c := &cluster{}
				go func() {
					for sched.Sleep(ctx, 100*time.Millisecond) {
						c.serve("inner/prod", test.other)
					}
				}()
				send := func(outer, inner *served, every int) {
					for i := range 30 {
						c.serve("outer/prod", outer)
						if i%max(every, 1) == 0 {
							c.serve("inner/prod", inner)
						} else {
							c.serve("inner/prod", &served{})
						}
						time.Sleep(100 * time.Millisecond)
					}
				}
				cfg := Config{Admin: c, Host: "outer", SendUncached: func(context.Context) {}, ErrorLimit: &test.limit}
				if isRollout {
					cfg = Config{Admin: c, Stage: "outer/prod", ErrorLimit: &test.limit}
				}
				w := Start(ctx, cfg)
				if isRollout {
					send(&served{}, test.old, 1)
					w.EndBaseline(ctx)
				}
				send(&served{FromGate: !isRollout, Canary: isRollout}, test.inner, test.every)
				var result evidence.Result
				w.Conclude(ctx, &result)
				text := fmt.Sprint(result.Doubts)
				named := strings.Contains(text, DoubtInnerErrors) && strings.Contains(text, "https://inner/prod") &&
					strings.Contains(text, fmt.Sprint("status ", test.want))
				if test.want == 0 && len(result.Doubts) > 0 || test.want != 0 && !named {
					t.Errorf("%s, rollout: %t: got the doubts %s, want the status %d", name, isRollout, text, test.want)
				}
			})
		}
	}
}
