package egress

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/httpguard"
	"github.com/posternhq/postern/internal/pattern"
)

// serveRequest serves the requests to the proxy, and those in the connections that end here.
func (g *Guard) serveRequest(w http.ResponseWriter, r *http.Request) {
	host := servicehost.FromHeader(r.Host)
	switch kind := g.kindOf(host); {
	case r.Method == http.MethodConnect:
		g.serveTunnel(w, r, host)
	case kind == openHost && !r.URL.IsAbs():
		http.Error(w, "This is the proxy of postern check.", http.StatusBadRequest)
	case kind == openHost, kind == downloadHost && isDownload(r), kind == bucketHost && isDownload(r) && g.isForeignBucket(r):
		target := &url.URL{Scheme: "http", Host: r.Host}
		if r.TLS != nil || r.URL.Scheme == "https" {
			target.Scheme = "https"
		}
		g.forward(w, r, g.internet, target)
	case kind.isServed():
		// The cluster accepts only the usual domains of AWS, and finds the service by the signature.
		if httpguard.CheckHost(r) != nil {
			r.Host = g.endpoint.Host
		}
		g.forward(w, r, g.cluster, g.endpoint)
	default:
		err := refusal(kind, host)
		g.warn(err)
		http.Error(w, "postern check: "+err.Error(), http.StatusForbidden)
	}
}

func refusal(kind hostKind, host string) error {
	switch kind {
	case metadataHost:
		return fmt.Errorf("a request to %s was refused, because that address provides real credentials", host)
	case stageHost:
		return fmt.Errorf("a request to %q was refused, because the API may be real: "+
			"call a deployed API through postern vpc exec, or permit a real one with --allow-host", host)
	}
	return fmt.Errorf("a request to %q was refused, because it is not a download: "+
		"leave that step out, or permit it with --allow-host", host)
}

// realKey matches the beginning of an access key that AWS has issued.
var realKey = pattern.Lazy(`^A[KS]IA`)

// isDownload reports whether a request only reads, and was not signed by the command. Registries often redirect to
// URLs that they have signed with their own keys.
func isDownload(r *http.Request) bool {
	query := r.URL.Query()
	key := query.Get("X-Amz-Credential") + query.Get("AWSAccessKeyId")
	if strings.HasPrefix(r.Header.Get("Authorization"), "AWS") || key != "" && !realKey().MatchString(key) {
		return false
	}
	isGitFetch := r.Method == http.MethodPost && r.Header.Get("Content-Type") == "application/x-git-upload-pack-request"
	return r.Method == http.MethodGet || r.Method == http.MethodHead || isGitFetch
}

// isForeignBucket reports whether a request to S3 names a bucket that the cluster lacks.
func (g *Guard) isForeignBucket(r *http.Request) bool {
	bucket := servicehost.Bucket(r.Host)
	if bucket == "" {
		bucket, _, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	}
	probe, err := http.NewRequestWithContext(r.Context(), http.MethodHead, g.endpoint.JoinPath(bucket).String(), nil)
	if err != nil || bucket == "" {
		return false
	}
	probe.Header.Set("Authorization", Authorization("test", "us-east-1", "s3"))
	response, err := g.cluster.RoundTrip(probe)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusNotFound
}

// Authorization returns a header that tells a cluster without authentication the caller, the region and the service.
func Authorization(key, region, service string) string {
	return fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/20260101/%s/%s/aws4_request, SignedHeaders=host, Signature=0", key, region, service)
}

// forward passes a request on with its Host, path and query unchanged.
func (g *Guard) forward(w http.ResponseWriter, r *http.Request, transport http.RoundTripper, target *url.URL) {
	proxy := httputil.ReverseProxy{
		Transport: transport,
		ErrorLog:  g.server.ErrorLog,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = target.Scheme
			r.Out.URL.Host = target.Host
			r.Out.URL.RawQuery = r.In.URL.RawQuery
		},
		ErrorHandler: g.writeUnreachable,
	}
	proxy.ServeHTTP(w, r)
}

func (g *Guard) writeUnreachable(w http.ResponseWriter, r *http.Request, err error) {
	err = fmt.Errorf("the command cannot reach %q: %w", r.Host, err)
	if r.Context().Err() == nil {
		g.warn(err)
	}
	http.Error(w, "postern check: "+err.Error(), http.StatusBadGateway)
}
