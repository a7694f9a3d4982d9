//go:build unix

package vpcclient

import (
	"bytes"
	"os"
)

// systemFiles are the files in which systems keep the certificates that programs trust. The first one that
// exists has them all.
var systemFiles = []string{
	// Debian, Ubuntu, Alpine and Arch use this file.
	"/etc/ssl/certs/ca-certificates.crt",
	// Fedora and RHEL use this file.
	"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
	// Older releases of RHEL use this file.
	"/etc/pki/tls/certs/ca-bundle.crt",
	// openSUSE uses this file.
	"/etc/ssl/ca-bundle.pem",
	// macOS, FreeBSD and OpenBSD use this file.
	"/etc/ssl/cert.pem",
	// Older releases of FreeBSD use this file.
	"/usr/local/share/certs/ca-root-nss.crt",
}

// systemCertificates returns the certificates that programs on this system trust, in PEM format. On macOS, it
// lacks those that were added to a keychain.
func systemCertificates() []byte {
	for _, name := range systemFiles {
		if text, err := os.ReadFile(name); err == nil && bytes.Contains(text, []byte("-----BEGIN CERTIFICATE-----")) {
			return text
		}
	}
	return nil
}
