// Package moto runs a real moto server for a test. moto emulates the AWS services that Postern lacks.
package moto

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// Start runs moto until the test ends, and returns its URL. It skips the test if moto is not installed.
func Start(t *testing.T) string {
	t.Helper()
	program := optional.Tool(t, "moto_server")
	port, err := freeport.Find()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "--host", "127.0.0.1", "--port", strconv.Itoa(port))
	var output bytes.Buffer
	cmd.Stderr = &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		// The error only says that the end of the test has killed the process.
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("the end of moto's log:\n%s", output.Bytes()[max(0, output.Len()-4096):])
		}
	})
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	poll.Until(t, "moto accepts connections", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return "http://" + address
}

// Call sends a request in AWS's JSON protocol to a server, and returns the body of the response. credential
// is the part of the credential scope that selects the caller and the service: KEY/REGION/SERVICE. The
// signature is not valid, and neither moto nor a forwarding node verifies it.
func Call(t *testing.T, server, credential, target, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	scope := strings.Replace(credential, "/", "/20260101/", 1) + "/aws4_request"
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+scope+", SignedHeaders=host, Signature=0")
	r.Header.Set("Content-Type", "application/x-amz-json-1.0")
	r.Header.Set("X-Amz-Target", target)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
