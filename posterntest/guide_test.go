package posterntest_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/posternhq/postern/posterntest"
)

// getWithRetries stands for the user's client. It makes up to three attempts.
func getWithRetries(client *http.Client, url string) error {
	var status string
	for range 3 {
		response, err := client.Get(url)
		if err != nil {
			return err
		}
		_ = response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil
		}
		status = response.Status
	}
	return fmt.Errorf("the last attempt got %s", status)
}

// TestRetries runs the example of docs/guides/resilience.md.
func TestRetries(t *testing.T) {
	cluster := posterntest.Start(t)
	api := cluster.DeployPrivate(t, definition)
	fault := cluster.Inject(t, "api "+api.ID+" status 503 first 2")
	if err := getWithRetries(cluster.Client(api.VPC), api.URL+"/pets"); err != nil {
		t.Error(err)
	}
	if hits := fault.Hits(); hits != 2 {
		t.Errorf("got %d hits, want 2", hits)
	}
}
