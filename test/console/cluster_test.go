package console_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/chromedp/chromedp/kb"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/test/poll"
)

// reader reads the pages about changes and the cluster.
type reader struct {
	*testing.T
	api string
}

// read sends a GET request, or a POST request if there is a form, and returns the response.
func (r reader) read(path string, form url.Values) (status int, text string) {
	r.Helper()
	get := func() (*http.Response, error) { return http.Get("http://" + r.api + path) }
	if form != nil {
		get = func() (*http.Response, error) { return http.PostForm("http://"+r.api+path, form) }
	}
	res, err := get()
	if err != nil {
		r.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		r.Fatal(err)
	}
	return res.StatusCode, strings.ReplaceAll(string(body), "&#39;", "'")
}

// shows waits until a page contains a string.
func (r reader) shows(path, want string) {
	r.Helper()
	poll.Until(r, path+" shows "+want, func() bool {
		_, text := r.read(path, nil)
		return strings.Contains(text, want)
	})
}

// press submits a button's command.
func (r reader) press(command string) {
	r.Helper()
	if status, text := r.read("/console/cluster/run", url.Values{"command": {command}}); status != http.StatusOK || !strings.Contains(text, "<title>Cluster") {
		r.Errorf("run %s: got %d %s, want the cluster page", command, status, text)
	}
}

// The test follows a change from the commit to the last cache, and checks that the cluster page really injects and
// clears faults.
func TestChangesAndFaults(t *testing.T) {
	l, _ := run(t, local.Config{Edges: 2, DefaultProfile: "aws"})
	r := reader{t, l.Addresses().API}
	r.shows("/console/cluster", "n1 is the only node.")
	r.shows("/console/cluster", "No requests in the last 10 minutes")
	r.press("dns clock --speed 0")

	zones := route53.New(route53.Options{Region: "us-west-2", BaseEndpoint: aws.String("http://" + r.api), Credentials: credentials.NewStaticCredentialsProvider("test", "test", "")})
	if _, err := zones.CreateHostedZone(t.Context(), &route53.CreateHostedZoneInput{Name: aws.String("pets.example"), CallerReference: aws.String("1")}); err != nil {
		t.Fatal(err)
	}
	r.shows("/console/changes", "Created hosted zone pets.example")
	_, list := r.read("/console/changes", nil)
	_, after, _ := strings.Cut(list, `<a href="/console/changes/`) // the latest comes first
	version, _, _ := strings.Cut(after, `"`)
	page := "/console/changes/" + version
	r.shows(page, "Live on all 2 edges; DNS is waiting, because the DNS clock is frozen")
	if _, text := r.read(page, nil); !strings.Contains(text, "pets.example.") || !strings.Contains(text, "data-every") {
		t.Errorf("while names are on their way: %s", text)
	}
	r.press("dns advance 15m")
	r.shows(page, "Live on all 2 edges, and everywhere in DNS")
	if _, text := r.read(page, nil); strings.Contains(text, "data-every") {
		t.Error("the page of a change that is everywhere asks for news")
	}

	r.press("fault add dns ns2 down --for 10m")
	r.shows("/console/cluster", "<code>dns ns2 down</code>")
	r.press("fault clear dns-down@ns2")
	r.shows("/console/cluster", "No fault is active")
	for _, test := range []struct {
		path   string
		form   url.Values
		status int
		want   string
	}{
		{"/console/changes/999999", nil, http.StatusNotFound, "There is no version 999999 yet"},
		{"/console/changes/x", nil, http.StatusNotFound, "it must be a number"},
		{"/console/experiment", nil, http.StatusNotFound, "There are no experiments here"},
		{"/console/cluster/logs", nil, http.StatusNotFound, "standard error"},
		{"/console/cluster/run", url.Values{"command": {"cluster kill n1"}}, 0, "Only `postern cluster up` starts processes"},
		{"/console/cluster/run", url.Values{"command": {"fault add disk n1 hang --for 1m"}}, 0, "Only `postern cluster up` starts processes"},
		{"/console/cluster/run", url.Values{"fault": {"dns ns9 down"}, "for": {"1m"}}, http.StatusBadRequest, "must be ns1 to ns4"},
		{"/console/cluster/run", url.Values{"command": {"fault add dns ns1 down"}}, http.StatusBadRequest, "--for is missing"},
		{"/console/cluster/run", url.Values{"command": {"dns clock"}}, http.StatusBadRequest, "must be a number"},
		{"/console/cluster/run", url.Values{"command": {"admin reset"}}, http.StatusBadRequest, "can't be done here"},
		{"/console/cluster/run", url.Values{}, http.StatusBadRequest, "The command is missing"},
	} {
		status, text := r.read(test.path, test.form)
		if status < 400 || test.status != 0 && status != test.status || !strings.Contains(text, test.want) {
			t.Errorf("%s %v: response = %d %s, want an error page (status %d, 0 for any) with %q",
				test.path, test.form, status, fmt.Sprintf("%.300s", text[max(0, strings.Index(text, "<h1>")):]), test.status, test.want)
		}
	}
}

// A button shows its result next to itself, and the rest of the page keeps working.
func TestFaultByButton(t *testing.T) {
	chromium(t)
	l := start(t)
	b := openTab(t, "http://"+l.Addresses().API)
	b.goTo("/console/cluster")
	b.press("Inject fault")
	b.until("Ran postern fault add dns ns2 down --for 10m")
	b.press("Clear")
	b.until("No fault is active")
	b.lacks("Ran postern fault add")
	b.fill("Another fault", "dns ns3 lag 5m"+kb.Enter)
	b.until("Ran postern fault add dns ns3 lag 5m --for 1m")
	b.press("Clear all faults")
	b.until("No fault is active")
}
