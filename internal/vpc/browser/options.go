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
	// Profile is the browser's profile directory. With its own profile, the browser runs as a separate
	// process from the one that the user has open.
	Profile string
	// Proxy is the host:port of a SOCKS5 proxy, which also resolves names.
	Proxy string
	// CA is a PEM file's content. Certificates that it signed are accepted.
	CA []byte
	// Root is true when running as root, for whom Chromium can't use its sandbox.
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
		// Resolve no names on this machine, not even for speculative connections. Servers on this machine
		// stay reachable.
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1, EXCLUDE ::1",
		// Exclude the browser vendors' own hosts from the proxy. A VPC can't reach them, and the proxy
		// would report every background request. Outside the proxy, the resolver rule above makes these
		// requests fail silently.
		"--proxy-bypass-list=*.google.com;*.googleapis.com;*.gstatic.com;*.gvt1.com;*.microsoft.com;*.msn.com;*.bing.com;*.brave.com",
		// Disable QUIC and WebRTC's direct UDP, because both would bypass the proxy.
		"--disable-quic",
		"--webrtc-ip-handling-policy=disable_non_proxied_udp",
		"--force-webrtc-ip-handling-policy=disable_non_proxied_udp",
		// Ignore certificate errors only for chains that contain the key of the cluster's CA. The browser
		// obeys this option only if it runs with a separate profile.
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
