package main

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"
)

// TestRootsWithoutSystem checks that HTTPS works where the system has no CA certificates, as in the image.
func TestRootsWithoutSystem(t *testing.T) {
	const inside = "POSTERN_TEST_NO_ROOTS"
	if os.Getenv(inside) != "" {
		if pool, err := x509.SystemCertPool(); err != nil || pool.Equal(x509.NewCertPool()) {
			t.Errorf("there are no CA certificates: %v", err)
		}
		return
	}
	// Go reads the system's certificates only once, so the test needs a new process.
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), inside+"=1", "SSL_CERT_FILE=/nonexistent", "SSL_CERT_DIR=/nonexistent")
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("the test failed in a child process: %v\n%s", err, out)
	}
}
