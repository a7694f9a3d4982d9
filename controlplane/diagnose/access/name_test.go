package access

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestPathBelowKeptBasePath(t *testing.T) {
	name := Name{keptPath: "/shop/v2"}
	for resource, want := range map[string]string{
		"/{proxy+}":            "/shop/v2",
		"/shop/{version}/{id}": "/shop/v2/1",
		"/pets":                "/pets",
	} {
		if got := name.PathFor(Request{Method: Method{Verb: "GET", Path: resource}}); got != want {
			t.Errorf("%s: the path is %s, want %s", resource, got, want)
		}
	}
}

func TestRuleDivertsRequest(t *testing.T) {
	path := &adminv1.ConnectionPath{Hops: []*adminv1.Hop{
		{Kind: hopkind.API, Subject: "green", Passes: true},
		{Kind: hopkind.Stage, Subject: "prod", Passes: true},
	}}
	for intended, want := range map[string]bool{"green/prod": false, "green/test": true, "blue/prod": true} {
		api, stage, _ := strings.Cut(intended, "/")
		name := Name{intendedStage: stage}
		if got := name.isDiverted(api, path); got != want {
			t.Errorf("a request for %s: diverted = %v", intended, got)
		}
	}
}
