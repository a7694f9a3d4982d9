package awshttp

import (
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"

	"github.com/google/uuid"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/callfault"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/tracing"
)

// callInfo holds what is known about a request before its operation is identified: the caller and the
// credential scope.
type callInfo struct {
	// service is the signing name, "" if the request is not signed.
	service         string
	accessKey       string
	account, region string
	// source is the client's address.
	source string
	// secure is true if the request arrived over TLS.
	secure      bool
	userAgent   string
	requestID   string
	consistency string
	minIndex    string
	invocation  string
	traceparent string

	// action is the parameter Action of a query protocol, once the body has been read.
	action string
	// mayMeetFaults is true until the call has met the faults, if there are any. injected is their result.
	mayMeetFaults bool
	injected      callfault.Result
	// failure is the error with which Postern has responded, or nil.
	failure *apierr.Error
}

// newCallInfo reads the credential scope of a request. It does not verify the
// signature: that is up to Gateway.authenticate, and under auth "none" every
// signature is accepted.
func newCallInfo(r *http.Request, query url.Values) (*callInfo, *apierr.Error) {
	c := &callInfo{
		account:     envelope.DefaultAccount,
		region:      envelope.DefaultRegion,
		requestID:   uuid.NewString(),
		source:      r.RemoteAddr,
		secure:      r.TLS != nil,
		userAgent:   printableOrEmpty(r.UserAgent()),
		consistency: printableOrEmpty(r.Header.Get(envelope.Consistency)),
		minIndex:    printableOrEmpty(r.Header.Get(envelope.MinIndex)),
		invocation:  printableOrEmpty(r.Header.Get("Amz-Sdk-Invocation-Id")),
		traceparent: printableOrEmpty(r.Header.Get(tracing.Parent)),
	}
	accessKey, region, service, ok := parseCredentialScope(r.Header.Get("Authorization"), query)
	if !ok {
		return c, nil
	}
	c.service, c.accessKey = service, printableOrEmpty(accessKey)
	if envelope.IsAccount(accessKey) {
		c.account = accessKey
	}
	if region != "" {
		if !envelope.IsRegion(region) {
			return c, apierr.New(apierr.KindUnauthenticated, "InvalidSignatureException", "Credential should be scoped to a valid region.")
		}
		c.region = region
	}
	return c, nil
}

// parseCredentialScope splits the credential in an Authorization header such as `AWS4-HMAC-SHA256
// Credential=KEY/20260101/us-west-2/ec2/aws4_request, …` or in the query parameter of a presigned URL.
//
// An S3 URL that was presigned with Signature Version 2, as boto3 does by default, has no scope. If
// authentication is on, such a URL is refused later.
func parseCredentialScope(authorization string, query url.Values) (accessKey, region, service string, ok bool) {
	if query.Has("AWSAccessKeyId") && query.Has("Expires") && !query.Has("Action") {
		return query.Get("AWSAccessKeyId"), "", "s3", true
	}
	credential := query.Get("X-Amz-Credential")
	if rest, found := strings.CutPrefix(authorization, "AWS4-HMAC-SHA256"); found {
		_, rest, _ = strings.Cut(rest, "Credential=")
		credential, _, _ = strings.Cut(rest, ",")
		credential = strings.TrimSpace(credential)
	}
	parts := strings.Split(credential, "/")
	if len(parts) < 5 || parts[len(parts)-1] != "aws4_request" {
		return "", "", "", false
	}
	// Split from the end, because an access key may contain slashes but the scope cannot.
	n := len(parts)
	return strings.Join(parts[:n-4], "/"), parts[n-3], parts[n-2], true
}

// metadata returns the metadata that every RPC carries.
func (c *callInfo) metadata() metadata.MD {
	md := metadata.MD{}
	for _, pair := range [...][2]string{
		{envelope.Account, c.account}, {envelope.Region, c.region}, {envelope.RequestID, c.requestID}, {envelope.Source, c.source},
		{envelope.AccessKey, c.accessKey}, {envelope.UserAgent, c.userAgent}, {envelope.Consistency, c.consistency},
		{envelope.MinIndex, c.minIndex}, {envelope.Invocation, c.invocation}, {tracing.Parent, c.traceparent},
	} {
		if pair[1] != "" {
			md[pair[0]] = pair[1:]
		}
	}
	if c.secure {
		md.Set(envelope.Secure, "true")
	}
	return md
}

// printableOrEmpty returns s if gRPC metadata can carry it, else "".
func printableOrEmpty(s string) string {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return ""
		}
	}
	return s
}

// newAPIGatewayID returns the opaque value of x-amz-apigw-id: 15 characters
// and a padding sign.
func newAPIGatewayID() string {
	var b [11]byte
	_, _ = rand.Read(b[:])
	return base64.URLEncoding.EncodeToString(b[:])
}
