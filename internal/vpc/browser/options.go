package browser

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
)

// Session configures a run of a browser.
type Session struct {
	// Profile is the folder of its profile. A browser with a profile of its own is
	// another process than the one that the user has open.
	Profile string
	// Proxy is the host:port of a SOCKS5 proxy, which also resolves names.
	Proxy string
	// CA is a PEM file's content. Certificates that it signed are accepted.
	CA []byte
	// Root is set for the system's administrator, for whom Chromium has no sandbox.
	Root bool
	// More are further options and the URL.
	More []string
}

// Options returns the arguments of the browser.
func (s Session) Options() ([]string, error) {
	key, err := keyHash(s.CA)
	if err != nil {
		return nil, err
	}
	options := []string{
		"--user-data-dir=" + s.Profile,
		"--proxy-server=socks5://" + s.Proxy,
		// Nothing is resolved on this machine, not even to open connections in advance. What
		// listens on this machine stays in reach.
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1, EXCLUDE ::1",
		// The hosts of the browser's maker. A VPC has no way to them, so by the rule above they
		// don't exist, and the proxy need not report them.
		"--proxy-bypass-list=*.google.com;*.googleapis.com;*.gstatic.com;*.gvt1.com;*.microsoft.com;*.msn.com;*.bing.com;*.brave.com",
		// Neither of these uses the proxy.
		"--disable-quic",
		"--webrtc-ip-handling-policy=disable_non_proxied_udp",
		"--force-webrtc-ip-handling-policy=disable_non_proxied_udp",
		// Trusts certificate chains with the key of the cluster's CA, and no others. The browser
		// obeys it only with a profile of its own.
		"--ignore-certificate-errors-spki-list=" + key,
		"--no-first-run",
		"--no-default-browser-check",
		"--disable-background-networking",
		"--disable-component-update",
		"--disable-sync",
	}
	if s.Root {
		options = append(options, "--no-sandbox")
	}
	return append(options, s.More...), nil
}

// keyHash returns the SHA-256 hash of the public key of a certificate (RFC 7469 §2.4).
func keyHash(ca []byte) (string, error) {
	block, _ := pem.Decode(ca)
	if block == nil {
		return "", errors.New("the cluster's CA certificate is not in PEM format")
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return "", fmt.Errorf("read the cluster's CA certificate: %w", err)
	}
	sum := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
	return base64.StdEncoding.EncodeToString(sum[:]), nil
}
