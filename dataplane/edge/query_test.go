package edge

import "testing"

func TestMalformedQuery(t *testing.T) {
	r := start(t, newWorld(), nil)
	for query, want := range map[string]int{
		"q=%zz": 400, "q=100%": 400, "%a=1": 400, "q=a|b": 400, "q={": 400, "q=}": 400, "q=a%7Cb+%25[]": 200,
	} {
		c := privateCall()
		c.path += "?" + query
		got := r.must(c)
		if got.status != want {
			t.Errorf("%s: got %d, want %d", query, got.status, want)
		}
		if want == 400 && got.body != "" {
			t.Errorf("%s: got the body %q, want none", query, got.body)
		}
	}
}
