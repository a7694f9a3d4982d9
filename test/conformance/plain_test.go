package conformance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// targets lists the services that are called without the SDK, because their SDK packages are slow to compile and the
// recordings need only a few of their operations.
var targets = map[string]string{"ssm": "AmazonSSM", "logs": "Logs_20140328", "s3": ""}

// plain calls an operation using its service's protocol: JSON, or a PUT request for the two S3 operations.
func (c clients) plain(ctx context.Context, service, operation string, params map[string]any) (map[string]any, error) {
	method, path := http.MethodPost, "/"
	body, err := json.Marshal(params)
	if err != nil {
		return nil, err
	}
	if service == "s3" {
		content, _ := params["Body"].(string)
		key, _ := params["Key"].(string)
		method, path, body = http.MethodPut, strings.TrimSuffix(fmt.Sprintf("/%s/%s", params["Bucket"], key), "/"), []byte(content)
	}
	request, err := http.NewRequestWithContext(ctx, method, *c.ec2.Options().BaseEndpoint+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Close = true // other tests close the idle connections of this client
	request.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/20260101/%s/%s/aws4_request, SignedHeaders=host, Signature=0", c.account, region, service))
	if service != "s3" {
		request.Header.Set("Content-Type", "application/x-amz-json-1.1")
		request.Header.Set("X-Amz-Target", targets[service]+"."+operation)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	answer := make(map[string]any)
	if err != nil || service == "s3" && response.StatusCode == http.StatusOK {
		return answer, err
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, fmt.Errorf("%s.%s answers %s: %w", service, operation, text, err)
	}
	if code, failed := answer["__type"]; failed {
		answer = map[string]any{"Error": map[string]any{"Code": code, "Message": cmp.Or(answer["message"], any(""))}}
	}
	dated(answer)
	answer["ResponseMetadata"] = metadata(response.StatusCode)
	return answer, nil
}

// dated rewrites times into the format of the recordings.
func dated(v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, e := range v {
			if _, ok := e.(float64); ok && (strings.HasSuffix(name, "Date") || strings.HasSuffix(name, "Time")) {
				v[name] = aDate
			}
			dated(e)
		}
	case []any:
		for _, e := range v {
			dated(e)
		}
	}
}
