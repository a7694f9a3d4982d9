package outage

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"pgregory.net/rapid"

	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

func selecting(text string, s *outagev1.Selector) *outagev1.Outage {
	o := &outagev1.Outage{Fault: text, Api: "shop", Share: 1, Status: 503}
	SetSelector(o, s)
	return o
}

func TestWhichPathsAPatternSelects(t *testing.T) {
	paths := []string{"/", "/pets", "/pets/", "/pets/7", "/pets/7/toys", "/petshop", "/pets/a%40b", "/Pets"}
	for pattern, want := range map[string]string{
		"/":               "/",
		"/*":              strings.Join(paths, " "),
		"/{proxy+}":       strings.Join(paths[1:], " "),
		"/pets":           "/pets /pets/",
		"/pets/":          "/pets /pets/",
		"/pets*":          "/pets /pets/ /pets/7 /pets/7/toys /petshop /pets/a%40b",
		"/pets/{id}":      "/pets/7 /pets/a%40b",
		"/pets/{rest+}":   "/pets/7 /pets/7/toys /pets/a%40b",
		"/pets/*":         "/pets/7 /pets/7/toys /pets/a%40b",
		"/pets/a@b":       "/pets/a%40b",
		"/pets/{id}/toys": "/pets/7/toys",
	} {
		outages := List{selecting(pattern, &outagev1.Selector{Path: pattern})}
		var got []string
		for _, path := range paths {
			if len(outages.OfRequest("shop", "prod", path, &http.Request{})) > 0 {
				got = append(got, path)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s selects %v, want %s", pattern, got, want)
		}
	}
}

func TestOutagesOfARequest(t *testing.T) {
	ofStage := &outagev1.Outage{Fault: "of test", Api: "shop", Stage: "test", Share: 1, Status: 503}
	SetSelector(ofStage, &outagev1.Selector{Method: AnyMethod})
	newest := selecting("header", &outagev1.Selector{HeaderName: "x-test", HeaderValue: "a"})
	newest.BeganAt = 2
	older := selecting("post", &outagev1.Selector{Method: http.MethodPost})
	older.BeganAt = 1
	all := List{
		{Fault: "whole", Api: "shop", Share: 1, Status: 500},
		older,
		newest,
		ofStage,
		selecting("host", &outagev1.Selector{HeaderName: "host", HeaderValue: "shop.example"}),
		selecting("value", &outagev1.Selector{HeaderName: "X-Test", HeaderValue: "A"}),
		{Fault: "lossy", Api: AllAPIs, Share: 0.5},
	}
	post := httptest.NewRequest(http.MethodPost, "/", nil)
	post.Header["X-Test"] = []string{"b", "a"}
	get := httptest.NewRequest(http.MethodGet, "http://shop.example/", nil)
	for _, c := range []struct {
		got  List
		want string
	}{
		{all.OfRequest("shop", "prod", "/", post), "lossy, header, post, whole"},
		{all.OfRequest("shop", "test", "/", get), "lossy, whole, of test, host"},
		{all.OfRequest("other", "prod", "/", post), "lossy"},
		// Releases without selectors find an API's outages in this way.
		{all.OfAPI("shop", "test"), "whole, lossy"},
		{all.OfAPI("shop", ""), "whole, lossy"},
	} {
		if got := textsOf(c.got); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// A selector fits a route if and only if both match some path.
func TestSelectsFromRoute(t *testing.T) {
	paths := []string{"/"}
	for _, a := range []string{"/a", "/b"} {
		paths = append(paths, a)
		for _, b := range []string{"/a", "/b"} {
			paths = append(paths, a+b, a+b+"/a", a+b+"/b")
		}
	}
	drawPath := func(t *rapid.T, ends ...string) string {
		segments := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "{x}"}), 0, 2).Draw(t, "segments")
		return "/" + strings.Trim(strings.Join(segments, "/")+"/"+rapid.SampledFrom(ends).Draw(t, "end"), "/")
	}
	rapid.Check(t, func(t *rapid.T) {
		pattern := drawPath(t, "", "{x+}", "*", "a*")
		route := drawPath(t, "", "{x+}")
		want := false
		for _, path := range paths {
			want = want || matchPath(pattern, path, false) && matchPath(route, path, false)
		}
		if got := SelectsFromRoute(&outagev1.Selector{Path: pattern}, http.MethodGet, route); got != want {
			t.Fatalf("%s fits the route %s = %t", pattern, route, got)
		}
	})
}
