package runner

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// runHTTPProvider calls a URL. Any status is a result, not an error.
func (r *execution) runHTTPProvider(ctx context.Context, p *experiment.HTTP) (any, error) {
	target := fmt.Sprint(r.settings().Substitute(p.URL))
	method := strings.ToUpper(p.Method)
	headers, _ := r.settings().Substitute(p.Headers).(map[string]any)
	arguments := r.settings().Substitute(p.Arguments)
	client, whole, err := r.newHTTPClient(p)
	if err != nil {
		return nil, err
	}
	defer client.CloseIdleConnections()
	if whole > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, whole, fmt.Errorf("no answer within %v", whole))
		defer cancel()
	}
	var last error
	for attempt := 0; attempt <= p.Retries && ctx.Err() == nil; attempt++ {
		req, err := newHTTPRequest(ctx, method, target, headers, arguments)
		if err != nil {
			return nil, err
		}
		resp, err := client.Do(req)
		if err != nil {
			last = err
			continue
		}
		return readResponse(resp)
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return nil, last
}

// newHTTPClient returns a client with the timeouts of an activity, and the timeout of the whole request.
func (r *execution) newHTTPClient(p *experiment.HTTP) (client *http.Client, whole time.Duration, err error) {
	dialer := &net.Dialer{}
	transport := &http.Transport{
		Proxy:             http.ProxyFromEnvironment,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: p.Insecure}, // The experiment asks for it.
		ForceAttemptHTTP2: true,
	}
	if both, ok := p.Timeout.([]any); ok {
		if dialer.Timeout, err = r.resolveDuration(both[0]); err == nil {
			transport.ResponseHeaderTimeout, err = r.resolveDuration(both[1])
		}
	} else {
		whole, err = r.resolveDuration(p.Timeout)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("the timeout: %w", err)
	}
	transport.DialContext = dialer.DialContext
	if p.VPC != nil {
		err = r.cfg.Inside.configureTransport(transport, fmt.Sprint(r.settings().Substitute(p.VPC)))
	}
	return &http.Client{Transport: transport}, whole, err
}

func newHTTPRequest(ctx context.Context, method, target string, headers map[string]any, arguments any) (*http.Request, error) {
	var body io.Reader
	kind := ""
	for name, value := range headers {
		if strings.EqualFold(name, "Content-Type") {
			kind = fmt.Sprint(value)
		}
	}
	fields, _ := arguments.(map[string]any)
	form := url.Values{}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		form.Add(name, fmt.Sprint(fields[name]))
	}
	switch {
	case arguments == nil:
	case method == http.MethodGet:
		if u, err := url.Parse(target); err == nil && fields != nil {
			query := u.Query()
			maps.Copy(query, form)
			u.RawQuery = query.Encode()
			target = u.String()
		}
	case isJSON(kind):
		b, err := json.Marshal(arguments)
		if err != nil {
			return nil, err
		}
		body = strings.NewReader(string(b))
	case fields != nil:
		body = strings.NewReader(form.Encode())
		if kind == "" {
			kind = "application/x-www-form-urlencoded"
		}
	default:
		body = strings.NewReader(fmt.Sprint(arguments))
	}
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, err
	}
	for name, value := range headers {
		req.Header.Set(name, fmt.Sprint(value))
		if strings.EqualFold(name, "Host") {
			req.Host = fmt.Sprint(value)
		}
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	return req, nil
}

func isJSON(contentType string) bool {
	kind, _, _ := mime.ParseMediaType(contentType)
	return kind == "application/json" || strings.HasSuffix(kind, "+json")
}

func readResponse(resp *http.Response) (any, error) {
	defer resp.Body.Close()
	var text limitedBuffer
	if _, err := io.Copy(&text, resp.Body); err != nil {
		return nil, fmt.Errorf("read the response: %w", err)
	}
	headers := map[string]any{}
	for name, values := range resp.Header {
		headers[name] = strings.Join(values, ", ")
	}
	return map[string]any{"status": resp.StatusCode, "headers": headers, "body": text.String()}, nil
}

// decodeJSONBody returns the result with its body decoded, if the body is JSON.
func decodeJSONBody(result any) any {
	parts, _ := result.(map[string]any)
	headers, _ := parts["headers"].(map[string]any)
	kind, _ := headers["Content-Type"].(string)
	text, _ := parts["body"].(string)
	var body any
	if !isJSON(kind) || json.Unmarshal([]byte(text), &body) != nil {
		return result
	}
	out := maps.Clone(parts)
	out["body"] = body
	return out
}
