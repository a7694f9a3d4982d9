package vpcclient

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
)

// maxRequest bounds a CONNECT request with its headers.
const maxRequest = 16 << 10

// readConnect reads a CONNECT request (RFC 9110 §9.3.6).
func readConnect(in *bufio.Reader, anonymous bool) (connectRequest, error) {
	var d connectRequest
	// Read no more than the head: the client's data follows it.
	head, err := readHead(in)
	if err != nil {
		return d, err
	}
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(head)))
	if err != nil {
		return d, newFailure(failRequest, "read CONNECT request: %w", err)
	}
	return parseConnectRequest(r, anonymous)
}

// parseConnectRequest returns what a CONNECT request asks for.
func parseConnectRequest(r *http.Request, anonymous bool) (connectRequest, error) {
	var d connectRequest
	if r.Method != http.MethodConnect {
		return d, newFailure(failCommand, "method %s: this proxy supports only CONNECT, which clients use for https URLs", r.Method)
	}
	host, port, err := net.SplitHostPort(r.RequestURI)
	if err != nil {
		return d, newFailure(failRequest, "CONNECT %q: must be host:port", r.RequestURI)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return d, newFailure(failRequest, "CONNECT %q: no port", r.RequestURI)
	}
	d.host, d.port = host, uint16(n)
	if err := checkTarget(d.host, d.port); err != nil {
		return d, err
	}
	d.user, err = basicUser(r.Header.Get("Proxy-Authorization"))
	if err != nil {
		return d, err
	}
	if d.user == "" && !anonymous {
		return d, errNoUser
	}
	return d, nil
}

var errNoUser = newFailure(failUser,
	"the proxy's user name is missing; it says where the client is: VPC[/SUBNET[/SG+SG]], internet or onprem[/VPC+VPC]")

func readHead(in *bufio.Reader) (string, error) {
	var b strings.Builder
	for {
		line, err := in.ReadSlice('\n')
		b.Write(line)
		if b.Len() > maxRequest {
			return "", newFailure(failRequest, "CONNECT request of more than %d bytes", maxRequest)
		}
		if err != nil {
			return "", newFailure(failRequest, "read CONNECT request: %w", err)
		}
		if len(strings.TrimRight(string(line), "\r\n")) == 0 {
			return b.String(), nil
		}
	}
}

// basicUser returns the user name from a Basic authorization header (RFC 7617).
func basicUser(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	scheme, code, _ := strings.Cut(value, " ")
	plain, err := base64.StdEncoding.DecodeString(strings.TrimSpace(code))
	if !strings.EqualFold(scheme, "Basic") || err != nil {
		return "", newFailure(failUser, "proxy authorization is not Basic")
	}
	// If the password is empty, everything before the final colon is the user name, which may itself
	// contain colons.
	if user, ok := strings.CutSuffix(string(plain), ":"); ok {
		return user, nil
	}
	user, _, _ := strings.Cut(string(plain), ":")
	return user, nil
}

// httpConnect implements protocol for CONNECT requests.
type httpConnect struct{}

func (httpConnect) writeSuccess(w io.Writer, _ netip.AddrPort) error {
	_, err := io.WriteString(w, "HTTP/1.1 200 Connection established\r\n\r\n")
	return err
}

func (httpConnect) writeFailure(w io.Writer, err error) {
	status, more := http.StatusBadGateway, ""
	switch kindOf(err) {
	case failUser:
		status, more = http.StatusProxyAuthRequired, "Proxy-Authenticate: Basic realm=\"postern\"\r\n"
	case failCommand:
		status, more = http.StatusMethodNotAllowed, "Allow: CONNECT\r\n"
	case failRequest:
		status = http.StatusBadRequest
	case failTimeout:
		status = http.StatusGatewayTimeout
	}
	if cause := proxyStatus(err); cause != "" {
		more += proxyStatusHeader + ": " + cause + "\r\n"
	}
	text := err.Error() + "\n"
	fmt.Fprintf(w, "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n%sConnection: close\r\n\r\n%s",
		status, reasonPhrase(status, err), len(text), more, text)
}

// maxCause limits the length of the cause in a status line. The body contains the full text.
const maxCause = 400

// reasonPhrase returns the text of a status with the cause of the failure, because many clients discard the body of a
// failed CONNECT and show only its status line.
func reasonPhrase(status int, err error) string {
	cause := err.Error()
	if errors.Is(err, errNoUser) {
		// Python and Node.js omit the user name if the URL has no password.
		cause = "the proxy's URL needs a user name and any password, as in http://VPC:x@HOST:PORT"
	}
	// The cause can quote the client's input, and a status line must be one line of printable ASCII.
	cause = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, cause)
	if len(cause) > maxCause {
		cause = cause[:maxCause] + "..."
	}
	return fmt.Sprintf("%s (%s)", http.StatusText(status), cause)
}
