package health

import (
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
)

func TestFailureShowsAfterAClockCorrection(t *testing.T) {
	instant, err := propagation.LookupProfile("instant")
	if err != nil {
		t.Fatal(err)
	}
	c := Conditions{Profile: instant, Now: int64(2 * time.Hour)}
	timeline := c.Advance(nil, "check", false, c.Now)
	c.Now = int64(time.Hour)
	timeline = c.Advance(timeline, "check", false, c.Now)
	if len(timeline) != 1 || timeline[0].Healthy || slices.Max(timeline[0].Shown[:]) != c.Now {
		t.Errorf("timeline = %+v, want a failure that shows at %d", timeline, c.Now)
	}
}
