package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/requestclass"
)

func TestCallIsJudgedByItsClass(t *testing.T) {
	const (
		good   = "tag good"
		bad    = "tag bad"
		masked = "hides an error"
		broken = "The integration failed"
	)
	for _, test := range []struct {
		status int
		report string
		want   []string
	}{
		{200, "served", []string{good}},
		{200, "failed", []string{bad, masked, broken}},
		{200, "denied", []string{bad, masked}},
		{302, "redirected", nil},
		{404, "rejected", []string{bad}},
		{200, "", []string{good}},
		{502, "", []string{bad, broken}},
	} {
		var o outcome
		o.read(&http.Response{
			Status:     strconv.Itoa(test.status),
			StatusCode: test.status,
			Header:     http.Header{requestclass.Header: {test.report}},
			Body:       http.NoBody,
		})
		var page strings.Builder
		if err := templates()["called"].ExecuteTemplate(&page, "called", o); err != nil {
			t.Fatal(err)
		}
		isAbsent := func(text string) bool { return !strings.Contains(page.String(), text) }
		if got := slices.DeleteFunc([]string{good, bad, masked, broken}, isAbsent); !slices.Equal(got, test.want) {
			t.Errorf("status %d with the report %q: the page shows %q, want %q", test.status, test.report, got, test.want)
		}
	}
}
