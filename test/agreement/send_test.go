package agreement

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// failure is the way in which a request ends without a response.
type failure string

const (
	noName     failure = "no name"
	noResponse failure = "no response"
	badTLS     failure = "TLS failure"
)

// outcome is what happens to a real request. It has either a failure or a status.
type outcome struct {
	failure failure
	status  int
	// errorType is the header x-amzn-ErrorType, which marks a refusal by an edge whatever its status.
	errorType string
	// detail is the error, or the start of the body.
	detail string
	// decision is the ID under which an edge explains its refusal, or "".
	decision string
}

// succeeded reports whether a request got a backend's response or a redirect.
func (o outcome) succeeded() bool {
	return o.failure == "" && o.status < http.StatusBadRequest && o.errorType == "" && !o.carriesRefusal()
}

// functionError begins the result of a function that has failed.
const functionError = `{"errorMessage"`

// carriesRefusal reports whether the body is the error of an API, of a function or of S3. The status does not show that, because an
// integration can map its backend's refusal to 200.
func (o outcome) carriesRefusal() bool {
	return strings.HasPrefix(strings.ToLower(o.detail), `{"message"`) || strings.Contains(o.detail, "<Error>") ||
		strings.HasPrefix(o.detail, functionError)
}

func (o outcome) String() string {
	if o.failure != "" {
		return string(o.failure)
	}
	return strings.TrimSpace(fmt.Sprint(o.status, " ", o.errorType))
}

// silence is the least time for which a connection must stay silent to count as dropped.
const silence = 300 * time.Millisecond

// send sends a real request. A dropped connection shows only as silence, so the client gives up early if mayBeDropped is
// set. Otherwise it waits for the whole timeout, so that a slow response cannot cause a disagreement.
func (w *world) send(from *caller, m *message, mayBeDropped bool) outcome {
	ctx, cancel := context.WithTimeout(w.cluster.ctx, timeout)
	defer cancel()
	req := must(http.NewRequestWithContext(ctx, m.method, m.url, nil))
	req.Header = headerlines.Split(m.headers)
	if m.identity != nil {
		emptyBody := fmt.Sprintf("%x", sha256.Sum256(nil))
		check(v4.NewSigner().SignHTTP(ctx, m.identity.Credentials, req, emptyBody, "execute-api", region, time.Now()))
	}
	if from.isFunction {
		return w.sendFromFunction(req, mayBeDropped)
	}
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: w.cluster.roots},
		DisableKeepAlives: true,
		DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
			if m.lookupIsDropped {
				go w.cluster.afterSilence(ctx, cancel)
			}
			conn, err := w.cluster.dial(ctx, m.where, address)
			if err == nil && mayBeDropped {
				go w.cluster.afterSilence(ctx, cancel)
			}
			return conn, err
		},
	}
	response, err := transport.RoundTrip(req)
	if err != nil {
		return outcome{failure: classify(err), detail: err.Error()}
	}
	defer response.Body.Close()
	// The body only serves the report, so an error does not matter.
	body, _ := io.ReadAll(io.LimitReader(response.Body, 300))
	return outcome{
		status:    response.StatusCode,
		errorType: response.Header.Get("X-Amzn-Errortype"),
		detail:    string(body),
		decision:  response.Header.Get("X-Postern-Decision"),
	}
}

// dial connects through the cluster's proxy, which resolves the host's name as the client's resolver does.
func (c *cluster) dial(ctx context.Context, where vpcclient.Where, address string) (net.Conn, error) {
	toProxy := func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", c.Proxy) }
	return vpcclient.Through(toProxy, where).Dial(ctx, "tcp", address)
}

// afterSilence calls giveUp once a response is overdue. It measures time in handshakes with the edges as well as on the
// clock, so that a loaded machine does not hide a response that the explanation has ruled out.
func (c *cluster) afterSilence(ctx context.Context, giveUp func()) {
	const handshakes = 4
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: c.roots, ServerName: "0123456789" + apiDomain}}
	for range handshakes {
		if !sched.Sleep(ctx, silence/handshakes) {
			return
		}
		if conn, err := dialer.DialContext(ctx, "tcp", c.Public); err == nil {
			conn.Close()
		}
	}
	giveUp()
}

func classify(err error) failure {
	_, badCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case strings.HasPrefix(err.Error(), "resolve "):
		return noName
	case badCertificate:
		return badTLS
	}
	return noResponse
}

// sendFromFunction makes the deployed function Caller send a request.
func (w *world) sendFromFunction(req *http.Request, mayBeDropped bool) outcome {
	limit := timeout
	if mayBeDropped {
		limit = 3 * silence
	}
	event := object{"url": req.URL.String(), "method": req.Method, "headers": req.Header, "timeoutMs": limit.Milliseconds()}
	body := w.callLambda("POST", "/2015-03-31/functions/"+w.id("Caller")+"/invocations", event)
	var result struct {
		Status                 int
		ErrorType, Body, Error string
	}
	check(json.Unmarshal(body, &result))
	switch {
	case result.Status != 0:
		return outcome{status: result.Status, errorType: result.ErrorType, detail: result.Body}
	case result.Error == "":
		panic(fmt.Sprintf("the function returned %s, want a status or an error", body))
	case strings.HasPrefix(result.Error, "getaddrinfo"):
		return outcome{failure: noName, detail: result.Error}
	case strings.Contains(result.Error, "CERT"):
		return outcome{failure: badTLS, detail: result.Error}
	}
	return outcome{failure: noResponse, detail: result.Error}
}
