package console

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// callPanel is the form for calling an API from a VPC.
type callPanel struct {
	From    []option
	Methods []option
	Path    string
	// Names lists the VPC endpoints that have a dedicated DNS name for the API.
	Names []ref
}

func (v *visit) callOf(page apiPage) callPanel {
	p := callPanel{
		Path:    "/",
		Methods: options("GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"),
	}
	names := map[string]string{}
	for _, vpc := range page.VPCs {
		for _, e := range vpc.Endpoints {
			names[e.GetVpcEndpointId()] = nameTag(e.GetTags())
		}
		p.From = append(p.From, option{
			Value:  vpc.GetVpcId(),
			Label:  vpc.Label(),
			Chosen: len(vpc.Endpoints) > 0 && !slices.ContainsFunc(p.From, func(o option) bool { return o.Chosen }),
		})
	}
	p.From = append(p.From, option{Value: "internet", Label: "The internet"})
	for _, id := range page.GetEndpointConfiguration().GetVpcEndpointIds() {
		p.Names = append(p.Names, endpointRef(id, names[id]))
	}
	for i, m := range page.Methods {
		if i == 0 && !strings.Contains(m.Path, "{") {
			p.Path = m.Path
		}
	}
	return p
}

func (v *visit) proxy() string {
	if v.cfg.Proxy == nil {
		return ""
	}
	return v.cfg.Proxy()
}

// outcome is the response to a call, or the reason why there was no response.
type outcome struct {
	Command string
	Status  string
	// Class is how the request has ended, and Masked is true if the status hides an error.
	Class  requestclass.Class
	Masked bool
	// IsInjected is true if a fault has replaced the response at the edge.
	IsInjected bool
	Took       string
	Headers    []string
	Body       string
	// Version is the version of the configuration that handled the call.
	Version string
	// Refused is set if an edge refused the call and can explain why.
	Refused *decision
	Failed  string
	// From, Method, URL and Stage are the parameters of the link to the "Why?" diagnosis page. The link is shown
	// if the call got no response or a server error.
	From, Method, URL, Stage string
	Host                     string
}

// OK reports whether the request has succeeded. A redirect is neither a success nor an error.
func (o outcome) OK() bool { return o.Class == requestclass.Served }

// Broken reports whether the integration has failed.
func (o outcome) Broken() bool { return o.Class == requestclass.Failed && !o.IsInjected }

const (
	// callPatience is the timeout of a call. It is longer than the timeout of an integration.
	callPatience = 35 * time.Second
	// stoppedPatience is the shorter timeout of a test call that Postern already knows to be blocked, for
	// example by a security group. The call is attempted anyway.
	stoppedPatience = 3 * time.Second
	// maxAnswer is the number of bytes of a response body that the page shows.
	maxAnswer = 64 << 10
)

// try calls an API from a VPC, and shows the answer.
func (v *visit) try() error {
	r := v.r
	api := v.r.PathValue("api")
	from := v.r.PostFormValue("from")
	if strings.Trim(api, "abcdefghijklmnopqrstuvwxyz0123456789") != "" {
		return apierr.BadRequest("%.40q is not the ID of an API", api)
	}
	o := outcome{From: from, Host: api + "." + partition.APIDomain(v.User.Region), Stage: api + "/" + r.PostFormValue("stage")}
	if endpoint := r.PostFormValue("endpoint"); endpoint != "" {
		if strings.Trim(endpoint, "vpce-0123456789abdf") != "" {
			return apierr.BadRequest("%.40q is not the ID of a VPC endpoint", endpoint)
		}
		o.Host = api + "-" + endpoint + "." + partition.APIDomain(v.User.Region)
	}
	target := "https://" + o.Host + "/" + url.PathEscape(r.PostFormValue("stage")) + "/" + strings.TrimPrefix(r.PostFormValue("path"), "/")
	request, err := http.NewRequestWithContext(
		v.ctx, cmp.Or(r.PostFormValue("method"), http.MethodGet), target, strings.NewReader(r.PostFormValue("body")),
	)
	if err != nil {
		return apierr.BadRequest("%v", err)
	}
	for line := range strings.Lines(r.PostFormValue("headers")) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), ":")
		if name == "" {
			continue
		}
		if !ok {
			return apierr.BadRequest("Header %.60q: must be NAME: VALUE", name)
		}
		request.Header.Add(name, strings.TrimSpace(value))
	}
	request.Host = cmp.Or(request.Header.Get("Host"), request.Host)
	o.Method = request.Method
	o.URL = target
	o.Command = curl(from, request, r.PostFormValue("body"))
	if v.proxy() == "" {
		return apierr.Unsupported("This node cannot connect into VPCs. Run this command instead: %s", o.Command)
	}
	if id := v.send(&o, request); id != "" {
		if refused, err := v.decisionOf(id); err == nil {
			o.Refused = &refused
		}
	}
	if v.inPlace() {
		return v.part(http.StatusOK, "called", "called", o)
	}
	return v.show("called", frame{Title: "Call", Data: o})
}

// stop describes what blocks a connection from a VPC to host, such as a missing route or a security group.
// It returns "" if nothing is known to block it.
func (v *visit) stop(from, host string) string {
	answer, err := v.admin.ExplainConnection(v.ctx, &adminv1.ExplainConnectionRequest{Client: from, Target: host})
	if err != nil || len(answer.GetPaths()) == 0 {
		return ""
	}
	for _, path := range answer.GetPaths() {
		if path.GetReached() || len(path.GetHops()) == 0 {
			return ""
		}
	}
	hops := answer.GetPaths()[0].GetHops()
	last := hops[len(hops)-1]
	return strings.Join([]string{last.GetKind(), last.GetSubject(), last.GetDetail()}, " ")
}

// curl returns the command that makes a call from a VPC.
func curl(from string, request *http.Request, body string) string {
	words := []string{"postern vpc exec", wording.ShellWord(from), "-- curl -i -X", request.Method}
	if request.Method == http.MethodHead {
		words = []string{"postern vpc exec", wording.ShellWord(from), "-- curl -I"}
	}
	for _, name := range slices.Sorted(maps.Keys(request.Header)) {
		for _, value := range request.Header[name] {
			words = append(words, "-H", wording.ShellWord(name+": "+value))
		}
	}
	if body != "" {
		if request.Header.Get("Content-Type") == "" {
			// Remove the form Content-Type that curl would add by default.
			words = append(words, "-H Content-Type:")
		}
		words = append(words, "--data-raw", wording.ShellWord(body))
	}
	return strings.Join(append(words, wording.ShellWord(request.URL.String())), " ")
}

// send sends a request through the HTTP proxy into VPCs. If an edge refused the request, send returns the
// decision ID, under which the edge can explain the refusal.
func (v *visit) send(o *outcome, request *http.Request) (decision string) {
	patience, stop := callPatience, v.stop(o.From, o.Host)
	if stop != "" {
		patience = stoppedPatience
	}
	ctx, cancel := context.WithTimeout(request.Context(), patience)
	defer cancel()
	roots := x509.NewCertPool()
	if v.cfg.CA != nil {
		roots.AppendCertsFromPEM(v.cfg.CA())
	}
	transport := &http.Transport{
		Proxy:             http.ProxyURL(&url.URL{Scheme: "http", User: url.User(o.From), Host: v.proxy()}),
		TLSClientConfig:   &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
		OnProxyConnectResponse: func(_ context.Context, _ *url.URL, _ *http.Request, answer *http.Response) error {
			if answer.StatusCode == http.StatusOK {
				return nil
			}
			why, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
			return errors.Join(errors.New(strings.TrimSpace(string(why))), err)
		},
	}
	request.Header.Set(requestclass.Header, cmp.Or(request.Header.Get(requestclass.Header), requestclass.Plain))
	began := time.Now()
	answer, err := transport.RoundTrip(request.WithContext(ctx))
	o.Took = time.Since(began).Round(time.Millisecond).String()
	if err != nil {
		o.Failed = err.Error()
		switch {
		case stop != "":
			o.Failed = "No answer: " + stop
		case ctx.Err() != nil:
			o.Failed = "No answer within " + patience.String()
		}
		return ""
	}
	defer answer.Body.Close()
	o.read(answer)
	return answer.Header.Get("x-postern-decision")
}

// read fills the outcome from a response.
func (o *outcome) read(answer *http.Response) {
	report, _ := requestclass.OfResponse(answer.StatusCode, answer.Header)
	o.Class = report.Class
	o.IsInjected = report.IsInjected
	o.Masked = report.Class.IsMaskedBy(answer.StatusCode)
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer+1))
	if len(body) > maxAnswer {
		body = append(body[:maxAnswer], fmt.Sprintf("\n… only the first %d KB are shown", maxAnswer>>10)...)
	}
	if err != nil {
		o.Failed = "the response ended early: " + err.Error()
		o.Class = requestclass.Failed
	}
	o.Status = answer.Status
	o.Body = strings.ToValidUTF8(string(body), "\uFFFD")
	o.Version = answer.Header.Get("x-postern-version")
	for _, name := range slices.Sorted(maps.Keys(answer.Header)) {
		for _, value := range answer.Header[name] {
			o.Headers = append(o.Headers, name+": "+value)
		}
	}
}
