package egress

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/proxy"
)

// internet reaches real hosts as the user's programs would, with the user's proxy and certificates.
type internet struct {
	*http.Transport
	usersProxy func(*url.URL) (*url.URL, error)
	// chosenProxies maps a host to the *url.URL of the proxy that a program has addressed for it.
	chosenProxies sync.Map
}

func newInternet(environment []string, bundle string) (*internet, error) {
	env := map[string]string{}
	for _, entry := range environment {
		name, value, _ := strings.Cut(entry, "=")
		env[name] = value
	}
	setting := func(name string) string { return cmp.Or(env[name], env[strings.ToUpper(name)]) }
	settings := httpproxy.Config{
		HTTPProxy:  cmp.Or(setting("http_proxy"), setting("all_proxy")),
		HTTPSProxy: cmp.Or(setting("https_proxy"), setting("all_proxy")),
		NoProxy:    setting("no_proxy"),
	}
	certificates, err := os.ReadFile(bundle)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM(certificates)
	i := &internet{usersProxy: settings.ProxyFunc()}
	i.Transport = &http.Transport{
		Proxy:               func(r *http.Request) (*url.URL, error) { return i.proxyFor(r.URL) },
		DialContext:         dialer.DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout: connectTimeout,
		DisableCompression:  true,
	}
	return i, nil
}

// useProxy sends the downloads from a host through a proxy that only a program's own settings name, such as .npmrc.
func (i *internet) useProxy(host, address string, header http.Header) {
	via := &url.URL{Scheme: "http", Host: address}
	login := http.Request{Header: http.Header{"Authorization": header["Proxy-Authorization"]}}
	if user, password, ok := login.BasicAuth(); ok {
		via.User = url.UserPassword(user, password)
	}
	i.chosenProxies.Store(host, via)
}

func (i *internet) proxyFor(target *url.URL) (*url.URL, error) {
	if via, found := i.chosenProxies.Load(target.Hostname()); found {
		return via.(*url.URL), nil
	}
	return i.usersProxy(target)
}

var dialer = &net.Dialer{Timeout: connectTimeout}

func dialDirectly(ctx context.Context, address string) (net.Conn, error) {
	return dialer.DialContext(ctx, "tcp", address)
}

// dial opens a connection, through the user's proxy if one applies.
func (i *internet) dial(ctx context.Context, address string) (net.Conn, error) {
	via, err := i.proxyFor(&url.URL{Scheme: "https", Host: address})
	if err != nil {
		return nil, err
	}
	if via == nil {
		return dialDirectly(ctx, address)
	}
	conn, err := i.dialThrough(ctx, via, address)
	if err != nil {
		return nil, fmt.Errorf("your proxy %s: %w", via.Host, err)
	}
	return conn, nil
}

func (i *internet) dialThrough(ctx context.Context, via *url.URL, address string) (net.Conn, error) {
	if via.Scheme != "http" && via.Scheme != "https" {
		socks, err := proxy.FromURL(via, dialer)
		if err != nil {
			return nil, err
		}
		return socks.Dial("tcp", address)
	}
	conn, err := dialDirectly(ctx, net.JoinHostPort(via.Hostname(), cmp.Or(via.Port(), via.Scheme)))
	if err != nil {
		return nil, err
	}
	if via.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: via.Hostname(), RootCAs: i.TLSClientConfig.RootCAs})
	}
	tunnel := newStream(conn)
	if err := sendConnect(tunnel, via.User, address); err != nil {
		conn.Close()
		return nil, err
	}
	return tunnel, nil
}

func sendConnect(tunnel *stream, user *url.Userinfo, address string) error {
	tunnel.SetDeadline(time.Now().Add(connectTimeout))
	defer tunnel.SetDeadline(time.Time{})
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(tunnel); err != nil {
		return err
	}
	response, err := http.ReadResponse(tunnel.in, request)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("it responded with %q", response.Status)
	}
	return nil
}
