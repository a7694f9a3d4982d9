package posterntest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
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
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	backend := server.URL

	cluster := posterntest.Start(t)
	url := deploy(t, cluster, backend)
	const fault = "api shop status 503 first 2"
	if err := cluster.AddFault(t.Context(), fault); err != nil {
		t.Fatal(err)
	}
	if err := getWithRetries(cluster.Client("internet"), url); err != nil {
		t.Error(err)
	}
	if hits, err := cluster.FaultHits(t.Context(), fault); hits != 2 {
		t.Errorf("got %d hits, want 2: %v", hits, err)
	}
}
