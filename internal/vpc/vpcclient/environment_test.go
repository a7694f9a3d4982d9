package vpcclient

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"software.sslmate.com/src/go-pkcs12"
)

// authority returns the certificate of a new CA, in PEM format.
func authority(t *testing.T, name string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func names(t *testing.T, file string) []string {
	t.Helper()
	var out []string
	text, err := os.ReadFile(file)
	if err != nil {
		t.Error(err)
	}
	for _, der := range decodeCertificates(text) {
		if cert, err := x509.ParseCertificate(der); err == nil {
			out = append(out, cert.Subject.CommonName)
		}
	}
	return out
}

func write(t *testing.T, name string, content []byte) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func newTrust(t *testing.T, env ...string) *Trust {
	t.Helper()
	trust, err := NewTrust(authority(t, "cluster"), env)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = trust.Remove() })
	return trust
}

func TestTrustKeepsOtherCertificates(t *testing.T) {
	own := write(t, "own.pem", authority(t, "company"))
	more := write(t, "more.pem", authority(t, "team"))
	trust := newTrust(t, "SSL_CERT_FILE="+own, "NODE_EXTRA_CA_CERTS="+more)
	env := trust.Environment(nil, "")

	all := names(t, lookupVariable(env, "SSL_CERT_FILE"))
	for _, want := range []string{"cluster", "company", "team"} {
		if !slices.Contains(all, want) {
			t.Errorf("the file that replaces certificates lacks %q", want)
		}
	}
	if system := len(decodeCertificates(systemCertificates())); len(all) < system {
		t.Errorf("it has %d certificates, the system has %d", len(all), system)
	}
	if diff := cmp.Diff([]string{"cluster", "team"}, names(t, lookupVariable(env, "NODE_EXTRA_CA_CERTS"))); diff != "" {
		t.Errorf("file that adds certificates (-want +got):\n%s", diff)
	}

	store, err := os.ReadFile(trust.filePath(javaFile))
	if err != nil {
		t.Fatal(err)
	}
	certs, err := pkcs12.DecodeTrustStore(store, "")
	if err != nil || len(certs) != len(all) {
		t.Errorf("Java's trust store has %d certificates, %v; want %d", len(certs), err, len(all))
	}

}

func TestTrustNeedsACertificate(t *testing.T) {
	if trust, err := NewTrust([]byte("<html>"), nil); err == nil {
		trust.Remove()
		t.Error("NewTrust accepts a CA that is not PEM")
	}
}

func TestEnvironmentKeepsSettings(t *testing.T) {
	trust := newTrust(t)
	base := []string{
		"HOME=/home/ann", "https_proxy=http://company:3128", "HTTP_PROXY=http://company:3128", "AWS_CA_BUNDLE=/old.pem",
		"NODE_OPTIONS=--enable-source-maps", "JAVA_TOOL_OPTIONS=-Xmx1g", "PHP_INI_SCAN_DIR=/php",
	}
	for _, proxy := range []string{"", "127.0.0.1:4790"} {
		env := trust.Environment(base, proxy)
		if got := lookupVariable(env, "HOME"); got != "/home/ann" {
			t.Errorf("HOME = %q", got)
		}
		for _, v := range env {
			if strings.Contains(v, "company") || strings.Contains(v, "old.pem") {
				t.Errorf("%s applies outside the VPC", v)
			}
			if name, _, _ := strings.Cut(v, "="); strings.Count("\n"+strings.Join(env, "\n"), "\n"+name+"=") != 1 {
				t.Errorf("%s is set twice", name)
			}
		}
		for name, want := range map[string]string{
			"NODE_OPTIONS": "--enable-source-maps", "JAVA_TOOL_OPTIONS": "-Xmx1g ", "PHP_INI_SCAN_DIR": "/php" + string(os.PathListSeparator),
		} {
			if got := lookupVariable(env, name); !strings.HasPrefix(got, want) {
				t.Errorf("%s = %q, want it to begin with %q", name, got, want)
			}
		}
		wantHTTPS := ""
		if proxy != "" {
			wantHTTPS = "http://" + proxy
		}
		if got := lookupVariable(env, "HTTPS_PROXY"); got != wantHTTPS {
			t.Errorf("HTTPS_PROXY = %q, want %q", got, wantHTTPS)
		}
		if java := lookupVariable(env, "JAVA_TOOL_OPTIONS"); strings.Contains(java, "-Dhttps.proxyPort=4790") != (proxy != "") {
			t.Errorf("with proxy %q, JAVA_TOOL_OPTIONS = %q", proxy, java)
		}
	}
}

func TestWgetKeepsSettings(t *testing.T) {
	rc := write(t, "wgetrc", []byte("tries = 3\r\nhttps-proxy = http://company:3128\nUse_Proxy = off\nca_certificate=/old.pem\ntimeout = 5"))
	trust := newTrust(t, "WGETRC="+rc)
	file := lookupVariable(trust.Environment(nil, ""), "WGETRC")
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if want := "tries = 3\ntimeout = 5\nca_certificate = " + trust.Bundle() + "\n"; string(got) != want {
		t.Errorf("settings:\n%s\nwant:\n%s", got, want)
	}
	if err := trust.Remove(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(file); !os.IsNotExist(err) {
		t.Errorf("a copy of the settings is left: %v", err)
	}
}

func TestQuoted(t *testing.T) {
	for _, test := range []struct{ option, escape, want string }{
		{`-Da=/tmp/x`, "", `-Da=/tmp/x`},
		{`-Da=C:\Users\Ann Lee\x`, "", `"-Da=C:\Users\Ann Lee\x"`},
		{`--require=C:\Users\Ann Lee\x`, `\`, `"--require=C:\\Users\\Ann Lee\\x"`},
	} {
		if got := quoteOption(test.option, test.escape); got != test.want {
			t.Errorf("quoted(%s) = %s, want %s", test.option, got, test.want)
		}
	}
}

func TestOnlyStrictResolversUseTCP(t *testing.T) {
	for libc, want := range map[string]string{"glibc 2.34\n": "usevc", "glibc 2.41\n": "usevc", "glibc 2.31\n": "use-vc", "": "use-vc"} {
		if got := resolverOption(libc); got != want {
			t.Errorf("%q: got %s, want %s", libc, got, want)
		}
	}
}
