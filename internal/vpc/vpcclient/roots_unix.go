//go:build unix

package vpcclient

import (
	"bytes"
	"os"
)

// systemFiles are the files in which systems keep the certificates that programs trust. The first one that
// exists has them all.
var systemFiles = []string{
	"/etc/ssl/certs/ca-certificates.crt",                // Debian, Ubuntu, Alpine, Arch
	"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", // Fedora, RHEL
	"/etc/pki/tls/certs/ca-bundle.crt",                  // older RHEL
	"/etc/ssl/ca-bundle.pem",                            // openSUSE
	"/etc/ssl/cert.pem",                                 // macOS, FreeBSD, OpenBSD
	"/usr/local/share/certs/ca-root-nss.crt",            // older FreeBSD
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
