package runner

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
)

// Inside is how activities become clients in the VPCs of a cluster.
type Inside struct {
	// Command are the words that run another command in a VPC. They are followed by the VPC,
	// "--" and that command.
	Command []string
	// Proxy is the address of a proxy that takes the VPC as the name of the user.
	Proxy string
	// CA is the file with the certificate of the cluster.
	CA string
}

var errOutside = errors.New("there is no cluster whose VPC it could be in")

// inside returns the command that runs words in a VPC, if there is one.
func (r *run) inside(vpc any, words []string) ([]string, error) {
	if vpc == nil {
		return words, nil
	}
	if len(r.cfg.Inside.Command) == 0 {
		return nil, errOutside
	}
	out := append([]string{}, r.cfg.Inside.Command...)
	return append(append(out, fmt.Sprint(r.settings().Fill(vpc)), "--"), words...), nil
}

// use makes calls come from a VPC. The names of URLs resolve there, too.
func (in Inside) use(transport *http.Transport, vpc string) error {
	if in.Proxy == "" {
		return errOutside
	}
	pem, err := os.ReadFile(in.CA)
	if err != nil {
		return err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(pem)
	transport.TLSClientConfig.RootCAs = roots
	transport.Proxy = http.ProxyURL(&url.URL{Scheme: "socks5", User: url.User(vpc), Host: in.Proxy})
	return nil
}
