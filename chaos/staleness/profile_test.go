package staleness

import (
	"testing"
	"time"

	"github.com/posternhq/postern/internal/evidence"
)

func TestProfileDoubt(t *testing.T) {
	for _, test := range []struct {
		profile, before string
		dns             bool
		bound           time.Duration
		want            bool
	}{
		{"fast", "10.0.0.1", true, 2 * time.Minute, true},
		{"fast", "10.0.0.1", true, 5 * time.Minute, false},
		{"fast", "NXDOMAIN", true, 5 * time.Minute, true},
		{"instant", "NXDOMAIN", true, 20 * time.Minute, false},
		{"aws", "NXDOMAIN", true, time.Minute, false},
		{"fast", "200 allowed", false, time.Second, false},
	} {
		windows := []Window{{State: Changed, Before: test.before, NewAfter: Duration(time.Second)}}
		var result evidence.Result
		Result{Questions: []Question{{DNS: test.dns, Changed: true, Windows: windows}}}.AddProfileDoubt(&result, test.profile, test.bound)
		if got := len(result.Doubts) > 0; got != test.want {
			t.Errorf("%+v: the doubts are %v", test, result.Doubts)
		}
	}
}
