package usertraffic

import (
	"fmt"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
)

type apiMethod struct{ api, route string }

type responseCounts struct{ plain, redirects int }

// countRedirects records a gap if a method begins to redirect. The edge sees a success, but it cannot see whether the
// client succeeds at the new location, which is often a login page or an error page.
func (c *Collector) countRedirects(l history.Line, period Period) {
	if l.Outcome != history.OK {
		return
	}
	method := apiMethod{api: l.Key, route: l.Value}
	counts := c.responses[method]
	if l.Class != requestclass.Redirected {
		counts.plain++
	} else {
		counts.redirects++
		c.redirects++
		if counts.redirects == 1 && counts.plain > 0 {
			why := fmt.Sprintf("%s began to redirect with the status %d, and no edge sees where that leads", l.Value, l.Status)
			c.gaps = append(c.gaps, Gap{Period: Period{period.From, forever}, Why: why})
		}
	}
	c.responses[method] = counts
}
