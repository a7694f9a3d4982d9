package vpcclient

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	_ "embed"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"software.sslmate.com/src/go-pkcs12"

	"github.com/posternhq/postern/internal/file/ownfolder"
	"github.com/posternhq/postern/internal/file/textfile"
)

// Trust holds the files that make programs trust a cluster's CA. Some settings replace all the certificates
// that a program trusts, so their file also includes the system's certificates; otherwise the program could
// reach no other HTTPS host.
type Trust struct{ folder *ownfolder.Folder }

const (
	// bundleFile holds all certificates that the program trusts: the system's, the cluster's, and those in
	// the files that the user's environment variables name.
	bundleFile = "certificates.pem"
	// extraFile holds the certificates to trust in addition to the program's own.
	extraFile = "more-certificates.pem"
	javaFile  = "java.p12"
	wgetFile  = "wgetrc"
	phpFolder = "php"
	phpFile   = phpFolder + "/postern.ini"
	nodeFile  = "node-proxy.cjs"
)

//go:embed files/node-proxy.cjs
var nodeProxy []byte

// NewTrust prepares the files. ca holds the certificates of the cluster, and env is the environment that the
// program would have outside the VPC: files that it names are included.
func NewTrust(ca []byte, env []string) (*Trust, error) {
	if len(decodeCertificates(ca)) == 0 {
		return nil, errors.New("trust the cluster: its CA has no certificate in PEM format")
	}
	folder, err := ownfolder.New("postern-vpc-")
	if err != nil {
		return nil, fmt.Errorf("trust the cluster: %w", err)
	}
	t := &Trust{folder}
	if err := t.writeFiles(ca, env); err != nil {
		return nil, errors.Join(fmt.Errorf("trust the cluster: %w", err), t.Remove())
	}
	return t, nil
}

func (t *Trust) writeFiles(ca []byte, env []string) error {
	extra := decodeCertificates(append([][]byte{ca}, readFilesNamedBy(env, addingVariables)...)...)
	roots := decodeCertificates(append(readFilesNamedBy(env, replacingVariables), systemCertificates())...)
	all := distinctCertificates(slices.Concat(extra, roots))
	java, err := javaTrustStore(all)
	if err != nil {
		return err
	}
	for name, content := range map[string][]byte{
		bundleFile: encodeCertificates(all),
		extraFile:  encodeCertificates(distinctCertificates(extra)),
		javaFile:   java,
		nodeFile:   nodeProxy,
		// wget has no environment variable for a CA file, so it needs a configuration file.
		wgetFile: fmt.Appendf(ownWgetSettings(env), "ca_certificate = %s\n", t.Bundle()),
		phpFile:  fmt.Appendf(nil, "openssl.cafile=%[1]q\ncurl.cainfo=%[1]q\n", filepath.ToSlash(t.Bundle())),
	} {
		if err := os.MkdirAll(filepath.Dir(t.filePath(name)), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(t.filePath(name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// Bundle returns the name of a PEM file with the certificates of the system and of the cluster.
func (t *Trust) Bundle() string { return t.filePath(bundleFile) }

// Remove removes the files. The program must have ended.
func (t *Trust) Remove() error { return t.folder.Remove() }

func (t *Trust) filePath(name string) string { return filepath.Join(t.folder.Path, name) }

// readFilesNamedBy returns the contents of the files that the variables name. Several variables often name the same
// file.
func readFilesNamedBy(env, variables []string) (texts [][]byte) {
	var files []string
	for _, name := range variables {
		if file := lookupVariable(env, name); file != "" && !slices.Contains(files, file) {
			files = append(files, file)
			// Ignore an unreadable file, because the program could not have used it either.
			text, _ := textfile.ReadRaw(file)
			texts = append(texts, text)
		}
	}
	return texts
}

// decodeCertificates returns the certificates of PEM files, in DER.
func decodeCertificates(texts ...[]byte) [][]byte {
	var out [][]byte
	for _, text := range texts {
		for {
			var block *pem.Block
			if block, text = pem.Decode(text); block == nil {
				break
			}
			if block.Type == "CERTIFICATE" {
				out = append(out, block.Bytes)
			}
		}
	}
	return out
}

func distinctCertificates(certs [][]byte) [][]byte {
	seen := map[[sha256.Size]byte]bool{}
	return slices.DeleteFunc(certs, func(der []byte) bool {
		hash := sha256.Sum256(der)
		known := seen[hash]
		seen[hash] = true
		return known
	})
}

func encodeCertificates(certs [][]byte) []byte {
	var b []byte
	for _, der := range certs {
		b = append(b, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return b
}

// javaTrustStore builds a Java trust store. It has no password, so Java reads it with any password or none,
// and spends no time deriving a key. Certificates that don't parse are omitted, because Java would reject
// the whole store.
func javaTrustStore(certs [][]byte) ([]byte, error) {
	var entries []pkcs12.TrustStoreEntry
	for i, der := range certs {
		if cert, err := x509.ParseCertificate(der); err == nil {
			entries = append(entries, pkcs12.TrustStoreEntry{Cert: cert, FriendlyName: strconv.Itoa(i)})
		}
	}
	store, err := pkcs12.Passwordless.EncodeTrustStoreEntries(entries, "")
	if err != nil {
		return nil, fmt.Errorf("trust store for Java: %w", err)
	}
	return store, nil
}

// ownWgetSettings returns the user's wget settings, if there are any. Wget reads only one file, so they
// must be copied into ours.
func ownWgetSettings(env []string) []byte {
	name := lookupVariable(env, "WGETRC")
	if name == "" {
		home := "HOME"
		if runtime.GOOS == "windows" {
			home = "USERPROFILE"
		}
		name = filepath.Join(lookupVariable(env, home), ".wgetrc")
	}
	var b bytes.Buffer
	own, _ := textfile.ReadRaw(name)
	for line := range strings.Lines(string(own)) {
		setting, _, _ := strings.Cut(line, "=")
		switch strings.ToLower(strings.NewReplacer("_", "", "-", "").Replace(strings.TrimSpace(setting))) {
		case "httpproxy", "httpsproxy", "useproxy", "noproxy", "cacertificate":
			// Drop the user's proxy and CA settings, which are meant for the network outside the VPC.
		default:
			b.WriteString(strings.TrimRight(line, "\r\n") + "\n")
		}
	}
	return b.Bytes()
}
