package outage

import (
	"slices"
	"testing"
	"time"
)

func TestOfFunction(t *testing.T) {
	const arn = "arn:aws:lambda:us-west-2:111122223333:function:orders"
	for _, test := range []struct {
		outages List
		want    int
	}{
		{List{{Function: "orders"}}, 1},
		{List{{Function: arn}}, 1},
		{List{{Region: "us-west-2"}}, 1},
		{List{{Function: "order"}, {Region: "us-east-1"}, {Zone: "us-west-2a"}}, 0},
		{List{{Function: "arn:aws:lambda:us-east-1:111122223333:function:orders"}}, 0},
	} {
		for _, called := range []string{arn, arn + ":live"} {
			if got := len(test.outages.OfFunction(called)); got != test.want {
				t.Errorf("%d of the outages %v affect %s, want %d", got, test.outages, called, test.want)
			}
		}
	}
}

func TestDraw(t *testing.T) {
	const draws = 10_000
	outages := List{
		{Fault: "slow", Share: 1, DelayNanos: int64(time.Second), JitterNanos: int64(time.Second / 2)},
		{Fault: "status", Share: 0.25, Status: 503},
	}
	tally := tallyOf("", outages...)
	var replaced int64
	for range draws {
		effect := outages.Draw(tally)
		if effect.Delay < time.Second/2 || effect.Delay > 3*time.Second/2 || effect.Dropped {
			t.Fatalf("Draw() = %+v, want a delay of 0.5 s to 1.5 s", effect)
		}
		if effect.Status == 503 {
			replaced++
		}
	}
	hits := tally.Report().GetByKey()
	// The bounds are more than ten standard deviations from the mean.
	if replaced < 2000 || replaced > 3000 || hits[Key(outages[1])] != replaced || hits[Key(outages[0])] != draws {
		t.Errorf("%d of %d responses were replaced, with the hits %v, want a quarter", replaced, draws, hits)
	}
}

func TestFailing(t *testing.T) {
	const timeout = 10
	for _, row := range []struct {
		outages   List
		all, some bool
	}{
		{List{{Share: 1}}, true, false},
		{List{{Share: 0.5}}, false, true},
		{List{{Share: 1, Status: 503}}, true, false},
		{List{{Share: 1, DelayNanos: 9}}, false, false},
		{List{{Share: 1, DelayNanos: 9, JitterNanos: 2}}, false, true},
		{List{{Share: 1, DelayNanos: 11}}, true, false},
		{List{{Share: 0.5, DelayNanos: 11}}, false, true},
	} {
		if all, some := row.outages.Failing(timeout); (all != nil) != row.all || (some != nil) != row.some {
			t.Errorf("%v fails all requests: %t, and some: %t, want %t and %t", row.outages, all != nil, some != nil, row.all, row.some)
		}
	}
}

func TestOfAPI(t *testing.T) {
	outages := List{
		{Fault: "all", Api: AllAPIs},
		{Fault: "orders", Api: "orders"},
		{Fault: "orders/prod", Api: "orders", Stage: "prod"},
		{Fault: "zone", Zone: "us-west-2a"},
	}
	for _, test := range []struct {
		api, stage string
		want       []string
	}{
		{"orders", "prod", []string{"all", "orders", "orders/prod"}},
		{"orders", "test", []string{"all", "orders"}},
		{"orders", "", []string{"all", "orders"}},
		{"returns", "prod", []string{"all"}},
	} {
		var got []string
		for _, o := range outages.OfAPI(test.api, test.stage) {
			got = append(got, o.GetFault())
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("OfAPI(%q, %q) = %q, want %q", test.api, test.stage, got, test.want)
		}
	}
}
