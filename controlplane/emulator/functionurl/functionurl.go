// Package functionurl serves Lambda function URLs. It converts a request to an event, and the function's
// result to the response. The package lambda stores the configuration of each URL.
package functionurl

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/outage"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Handler serves function URLs. Each request's context must carry the metadata for calling the node's
// services, including the caller's identity if the request was signed.
type Handler struct {
	cfg    service.Config
	lambda lambdav1.LambdaClient
}

// New returns the handler. conn is the connection to the node's services.
func New(cfg service.Config, conn grpc.ClientConnInterface) *Handler {
	return &Handler{cfg.WithDefaults(), lambdav1.NewLambdaClient(conn)}
}

// hopByHop lists the headers that describe a single connection. A function must not set them, because HTTP/2
// clients reject a response that has one (RFC 9113, section 8.2.2).
var hopByHop = []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Transfer-Encoding", "Upgrade"}

func say(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	// Ignore the error, which only means that the client has disconnected.
	_ = json.NewEncoder(w).Encode(map[string]string{"Message": message})
}

const forbidden = "Forbidden. For troubleshooting Function URL authorization issues, see: https://docs.aws.amazon.com/lambda/latest/dg/urls-auth.html"

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id, region := lambda.OfURL(r.Host)
	v, err := h.cfg.Cluster.ReadView(r.Context())
	if err != nil {
		say(w, http.StatusServiceUnavailable, "Service Unavailable")
		return
	}
	var f *statev1.Function
	var s *statev1.QualifierSettings
	var account string
	for of := range v.All(statev1.Type_TYPE_FUNCTION) {
		i := slices.IndexFunc(of.GetFunction().GetSettings(), func(s *statev1.QualifierSettings) bool {
			return s.GetUrl().GetFunctionUrl() == id
		})
		if i >= 0 && of.GetKey().GetRegion() == region {
			f = of.GetFunction()
			s = of.GetFunction().GetSettings()[i]
			account = of.GetKey().GetAccount()
		}
	}
	md, _ := metadata.FromOutgoingContext(r.Context())
	caller := service.CallerOf(metadata.NewIncomingContext(r.Context(), md))
	signed := s.GetUrl().GetAuthType() == "AWS_IAM"
	if f == nil || signed && caller.AccessKeyID == "" || !signed && !open(f, s.GetQualifier()) {
		say(w, http.StatusForbidden, forbidden)
		return
	}
	if share(w.Header(), r, s.GetUrl().GetCors()) {
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, lambda.MaxPayload))
	if err != nil {
		say(w, http.StatusRequestEntityTooLarge, "Request Entity Too Large")
		return
	}
	event, err := json.Marshal(h.event(r, body, caller, account, signed, id))
	if err != nil {
		say(w, http.StatusInternalServerError, err.Error())
		return
	}
	switch effect := reach.FunctionOutages(v, s.GetUrl().GetFunctionArn()).DrawFor(r, h.cfg.Tally); {
	case !effect.WaitDuring(r.Context(), func() outage.List { return reach.Outages(h.cfg.Cluster.StaleView()) }):
		panic(http.ErrAbortHandler)
	case effect.Status != 0:
		say(w, effect.Status, "Postern injected this response")
		return
	}
	var payload []byte
	failed := false
	// For a signed request, the caller's IAM policies decide whether it may invoke the function.
	if signed {
		answer, refused := h.lambda.Invoke(envelope.ForFunctionURL(r.Context()), &lambdav1.InvokeRequest{
			FunctionName: s.GetUrl().FunctionArn,
			Payload:      event,
		})
		if refused != nil {
			say(w, http.StatusForbidden, forbidden)
			return
		}
		payload, failed = answer.GetPayload(), answer.FunctionError != nil
	} else {
		answer, err := h.cfg.TestInvoker.Function(r.Context(), v.Settings(), lambda.Call{
			ARN:     s.GetUrl().GetFunctionArn(),
			Payload: event,
			Time:    h.cfg.Now(),
		})
		payload, failed = answer.Payload, err != nil || answer.Failed
	}
	w.Header().Set("X-Amzn-Requestid", caller.RequestID)
	if failed {
		say(w, http.StatusBadGateway, "Internal Server Error")
		return
	}
	reply(w, payload)
}

// open reports whether a function's policy allows anyone to invoke its URL.
func open(f *statev1.Function, qualifier string) bool {
	return slices.ContainsFunc(f.GetPermissions(), func(p *statev1.Permission) bool {
		var s struct{ Action, Principal any }
		return p.GetQualifier() == qualifier &&
			json.Unmarshal([]byte(p.GetStatement()), &s) == nil &&
			s.Action == "lambda:InvokeFunctionUrl" && s.Principal == "*"
	})
}

// share adds the CORS headers to a response. It reports whether the request is a preflight request.
func share(to http.Header, r *http.Request, cors *lambdav1.Cors) (asked bool) {
	origin := r.Header.Get("Origin")
	if cors == nil || origin == "" || !slices.Contains(cors.GetAllowOrigins(), "*") && !slices.Contains(cors.GetAllowOrigins(), origin) {
		return false
	}
	set := func(name string, values []string) {
		if len(values) > 0 {
			to.Set(name, strings.Join(values, ","))
		}
	}
	to.Set("Access-Control-Allow-Origin", origin)
	to.Add("Vary", "Origin")
	set("Access-Control-Expose-Headers", cors.GetExposeHeaders())
	if cors.GetAllowCredentials() {
		to.Set("Access-Control-Allow-Credentials", "true")
	}
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	set("Access-Control-Allow-Methods", cors.GetAllowMethods())
	set("Access-Control-Allow-Headers", cors.GetAllowHeaders())
	if cors.MaxAge != nil {
		to.Set("Access-Control-Max-Age", strconv.Itoa(int(cors.GetMaxAge())))
	}
	return true
}

// event converts a request to the event that the function receives, in payload format 2.0.
func (h *Handler) event(r *http.Request, body []byte, caller service.Caller, account string, signed bool, id string) map[string]any {
	headers := map[string]string{"host": r.Host}
	parameters := map[string]string{}
	cookies := []string{}
	for name, values := range r.Header {
		if name == "Cookie" {
			for _, line := range values {
				cookies = append(cookies, strings.Split(line, "; ")...)
			}
		} else {
			headers[strings.ToLower(name)] = strings.Join(values, ",")
		}
	}
	for name, values := range r.URL.Query() {
		parameters[name] = strings.Join(values, ",")
	}
	now := h.cfg.Now().UTC()
	host, _, _ := strings.Cut(r.Host, ":")
	source, _, _ := net.SplitHostPort(r.RemoteAddr)
	context := map[string]any{
		"accountId":    "anonymous",
		"apiId":        id,
		"domainName":   host,
		"domainPrefix": id,
		"requestId":    caller.RequestID,
		"routeKey":     "$default",
		"stage":        "$default",
		"time":         now.Format("02/Jan/2006:15:04:05 +0000"), "timeEpoch": now.UnixMilli(),
		"http": map[string]any{
			"method":    r.Method,
			"path":      r.URL.EscapedPath(),
			"protocol":  r.Proto,
			"sourceIp":  source,
			"userAgent": r.UserAgent(),
		},
	}
	if signed {
		context["accountId"] = account
		context["authorizer"] = map[string]any{"iam": map[string]any{
			"accessKey":       caller.AccessKeyID,
			"accountId":       caller.Account,
			"callerId":        caller.UserID,
			"cognitoIdentity": nil,
			"principalOrgId":  nil,
			"userArn":         cmp.Or(caller.ARN, partition.ARN("iam", "", caller.Account, "root")), "userId": caller.UserID,
		}}
	}
	event := map[string]any{
		"version":         "2.0",
		"routeKey":        "$default",
		"rawPath":         r.URL.EscapedPath(),
		"rawQueryString":  r.URL.RawQuery,
		"headers":         headers,
		"requestContext":  context,
		"isBase64Encoded": false,
	}
	if len(cookies) > 0 {
		event["cookies"] = cookies
	}
	if len(parameters) > 0 {
		event["queryStringParameters"] = parameters
	}
	if len(body) > 0 && isText(r.Header.Get("Content-Type")) && utf8.Valid(body) {
		event["body"] = string(body)
	} else if len(body) > 0 {
		event["body"], event["isBase64Encoded"] = base64.StdEncoding.EncodeToString(body), true
	}
	return event
}

func isText(contentType string) bool {
	kind, _, _ := mime.ParseMediaType(contentType)
	return strings.HasPrefix(kind, "text/") ||
		slices.Contains([]string{"application/json", "application/xml", "application/javascript"}, kind)
}

// reply sends a function's result as the HTTP response. A result with a statusCode field specifies the
// status, headers and body. Any other result is sent as the body.
func reply(w http.ResponseWriter, payload []byte) {
	var said struct {
		StatusCode      *int
		Headers         map[string]any
		Cookies         []string
		Body            any
		IsBase64Encoded bool
	}
	if json.Unmarshal(payload, &said) != nil || said.StatusCode == nil {
		var words string
		if json.Unmarshal(payload, &words) == nil {
			payload = []byte(words)
		}
		w.Header().Set("Content-Type", "application/json")
		// Ignore the error, which only means that the client has disconnected.
		_, _ = w.Write(payload)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	for name, value := range said.Headers {
		if !slices.Contains(hopByHop, http.CanonicalHeaderKey(name)) {
			w.Header().Set(name, fmt.Sprint(value))
		}
	}
	for _, cookie := range said.Cookies {
		w.Header().Add("Set-Cookie", cookie)
	}
	content, ok := said.Body.(string)
	body := []byte(content)
	if !ok && said.Body != nil {
		// The value was decoded from JSON, so this cannot fail.
		body, _ = json.Marshal(said.Body)
	}
	if said.IsBase64Encoded {
		decoded, err := base64.StdEncoding.DecodeString(content)
		if err != nil {
			say(w, http.StatusBadGateway, "Internal Server Error")
			return
		}
		body = decoded
	}
	if *said.StatusCode < 200 || *said.StatusCode > 999 {
		say(w, http.StatusBadGateway, "Internal Server Error")
		return
	}
	w.WriteHeader(*said.StatusCode)
	// Ignore the error, which only means that the client has disconnected.
	_, _ = w.Write(body)
}
