package procs_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestConsoleBreaksProcesses uses the buttons of the page about a cluster of real processes.
func TestConsoleBreaksProcesses(t *testing.T) {
	c := up(t, t.TempDir(), "--edges", "1")
	page := "http://" + c.addresses.API + "/console/cluster"
	// A connection may close when the node that served it stops.
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	read := func(res *http.Response, err error) (string, error) {
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		if err == nil && res.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", res.Status, text)
		}
		return string(text), err
	}
	press := func(command string) {
		t.Helper()
		if text, err := read(client.PostForm(page+"/run", url.Values{"command": {command}, "_submission": {"one"}})); err != nil {
			t.Fatalf("running %q from the console failed: %v %s", command, err, text)
		}
	}
	shows := func(path, want string) {
		t.Helper()
		eventually(t, want, func() error {
			text, err := read(client.Get(page + path))
			if err == nil && !strings.Contains(text, want) {
				err = fmt.Errorf("%q is not in %s", want, text)
			}
			return err
		})
	}
	shows("", `value="cluster pause edge1"`)
	press("cluster pause edge1")
	shows("", `value="cluster resume edge1"`)
	press("cluster resume edge1")
	press("cluster kill edge1")
	press("cluster kill edge1") // Repeat the request, as browsers do if they get no response.
	shows("", ">ended<")
	press("cluster restart edge1")
	shows("", "is on the only edge.")
	press("cluster partition edge1")
	shows("", "<code>links edge1 ")
	press("cluster heal")
	press("fault add disk n2 slow 1ms --for 10m")
	shows("", "<code>disk n2 slow 1ms</code>")
	press("fault clear")
	shows("", "No fault is active")
	shows("/logs?process=edge1", "process starts")
	shows("/logs?process=edge1&level=ERROR", `<option selected>ERROR`)
}
