package awshttp

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/fairshare"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// readBody reads the body of a request, up to the limit of its protocol.
func readBody(w http.ResponseWriter, r *http.Request, protocol *awsv1.Protocol) ([]byte, *apierr.Error) {
	limit := int64(maxBodyBytes)
	if isQueryProtocol(protocol) {
		limit = maxFormBytes
	} else if protocol.GetSigningName() == "lambda" {
		limit = maxLambdaBodyBytes
	}
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		hint := ""
		// Give specific advice only for the services whose legitimate requests can be this large.
		switch protocol.GetSigningName() {
		case "apigateway":
			hint = "; an OpenAPI definition can have 6 MB"
		case "lambda":
			hint = "; upload larger code to S3, and name its S3Bucket and S3Key"
		case "cloudformation":
			return nil, apierr.New(apierr.KindInvalid, "ValidationError",
				"1 validation error detected: Value at 'templateBody' failed to satisfy constraint: Member must have length less than or equal to 51200")
		}
		return nil, apierr.New(apierr.KindTooLarge, "", "Request size exceeded %d bytes%s", limit, hint)
	}
	if errors.As(err, new(*fairshare.Shortage)) {
		return nil, apierr.New(apierr.KindUnavailable, "", "The request body could not be read: %v", err)
	}
	if err != nil {
		return nil, apierr.New(apierr.KindSerialization, "", "The request body could not be read: %v", err)
	}
	return data, nil
}

// isQueryProtocol reports whether a protocol has its parameters in a form.
func isQueryProtocol(protocol *awsv1.Protocol) bool {
	return protocol.GetKind() == awsv1.Protocol_KIND_EC2_QUERY || protocol.GetKind() == awsv1.Protocol_KIND_QUERY
}

func isFormPost(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded")
}

// mergeFormParameters adds the form parameters in the body of a Query protocol request to the parameters in its URL. A
// parameter that appears in both gets two values, which is rejected later.
func mergeFormParameters(query url.Values, r *http.Request, data []byte) (url.Values, *apierr.Error) {
	if r.Method != http.MethodPost || len(data) == 0 {
		return query, nil
	}
	form, err := url.ParseQuery(string(data))
	if err != nil {
		return nil, apierr.New(apierr.KindInvalid, "MalformedQueryString", "The parameters of the request are malformed: %v", err)
	}
	for name, values := range query {
		form[name] = append(form[name], values...)
	}
	return form, nil
}
