package traffic

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/requestclass"
)

func TestCacheDoubts(t *testing.T) {
	served := history.Line{Class: requestclass.Served}
	failed := history.Line{Class: requestclass.Failed}
	for name, test := range map[string]struct {
		usage    requestclass.Usage
		uncached history.Line
		want     string
	}{
		"a backend that works":      {requestclass.Usage{Requests: 9, StageCache: 8}, served, ""},
		"a backend that fails":      {requestclass.Usage{Requests: 9, StageCache: 9}, failed, "stage-cache"},
		"a cache without a bypass":  {requestclass.Usage{Requests: 9, StageCache: 9}, served, "stage-cache"},
		"an authorizer that works":  {requestclass.Usage{Requests: 9, AuthorizerCache: 8}, served, ""},
		"an authorizer that fails":  {requestclass.Usage{Requests: 9, AuthorizerCache: 9}, failed, "authorizer-cache"},
		"a backend that is hanging": {requestclass.Usage{Requests: 9, StageCache: 9}, history.Line{}, "stage-cache"},
	} {
		var result evidence.Result
		addCacheDoubts(&result, test.usage, []history.Line{test.uncached})
		if got := strings.Join(result.OpenDoubts(), ","); got != test.want {
			t.Errorf("%s: the doubts are %q, want %q", name, got, test.want)
		}
	}
}
