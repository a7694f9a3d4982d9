package bench

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/posternhq/postern/test/tenant"
)

// bareEnv, when set, turns this binary into a server that an edge is compared with or that an edge calls. Its value is
// one of the following constants, or a URL to which the server forwards all requests.
const (
	bareEnv    = "POSTERN_BENCH_BARE"
	barePeer   = "peer"
	bareBehind = "behind"
	// bareJSON may be followed by the URL of a function. See jsonPeer.
	bareJSON = "json:"
)

// serveBare runs a net/http server. As the peer of an edge, the server has the same response body, an endpoint's TLS
// settings, and the same kind of key. As a backend behind the edge, it has no TLS and also responds to function
// invocations. The server prints its address and serves until its standard input closes.
func serveBare(kind string) error {
	handler := http.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		body := tenant.Body
		if strings.HasPrefix(r.URL.Path, "/2015-03-31/functions/") {
			body = functionAnswer
		}
		_, _ = io.WriteString(w, body)
	}))
	if function, isJSON := strings.CutPrefix(kind, bareJSON); isJSON {
		handler = jsonPeer(function)
	} else if kind != barePeer && kind != bareBehind {
		to, err := url.Parse(kind)
		if err != nil {
			return err
		}
		// The default transport keeps only two idle connections, and would open a new connection for most requests.
		handler = &httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(to); r.SetXForwarded() },
			Transport: &http.Transport{MaxIdleConnsPerHost: 100, DisableCompression: true},
		}
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: handler}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		_ = server.Close()
	}()
	fmt.Println(ln.Addr())
	if kind != bareBehind {
		certificate, err := selfSigned()
		if err != nil {
			return err
		}
		ln = tls.NewListener(ln, &tls.Config{
			MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
			Certificates: []tls.Certificate{certificate},
		})
	}
	if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// functionAnswer is what a function returns for tenant.Body.
var functionAnswer = fmt.Sprintf(`{"statusCode":200,"headers":{"Content-Type":"application/json"},"body":%q}`, tenant.Body)

func selfSigned() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"bare.test"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
