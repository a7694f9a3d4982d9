package edge

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/internal/requestfeed"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestListedRequests(t *testing.T) {
	e, _, _ := newEdge(t, func(c *Config) { c.ListsRequests = true })
	w := newWorld()
	w.stages[0].Policy = `{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "execute-api:/*/GET/pets"},
		{"Sid": "Closed", "Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "execute-api:/*/GET/pets/*"}]}`
	table, _ := compile.Compile(nil, w.update(t, 1))
	e.Install(table)
	var next uint64
	for _, c := range []struct {
		host, path, agent string
		want              string
	}{
		{privateHost, "/prod/pets", "curl", `^/prod/pets 200 ` + privateAPI + `/prod from \S+ vpc-\S+: $`},
		{privateHost, "/prod/pets/1", "curl", `403 .*: denied.* \(Sid Closed\); decision \w+$`},
		{privateHost, "/prod/", "curl", `403 .*: denied[^(]*; decision \w+$`},
		{privateHost, "/prod/missing", "curl", `403 .*: [^;]+$`},
		{"unknown.example", "/a", "", `^/a 403 / from`},
		{privateHost, "/prod/pets", requestfeed.LoadAgent, `^$`},
		{privateHost, "/prod/pets", "ELB-HealthChecker/2.0", `^$`},
	} {
		r := httptest.NewRequest(http.MethodGet, "https://"+c.host+c.path, nil)
		r.Header["User-Agent"] = strings.Fields(c.agent)
		serveFrom(e, viaA, r)
		page := e.ReadLogs(&edgev1.LogQuery{List: true, After: map[string]uint64{e.cfg.ID: next}})
		next = page.GetNext()
		var got string
		for _, listed := range page.GetRequests() {
			s := listed.GetSummary()
			got += fmt.Sprintf("%s %d %s/%s from %s %s: %s",
				listed.GetPath(), listed.GetStatus(), s.GetApiId(), s.GetStage(), s.GetSource(), s.GetVpc(), s.GetCause())
		}
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s%s by %s: got %q, want %s", c.host, c.path, c.agent, got, c.want)
		}
	}
}
