package awshttp

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

func TestQueryCompatibleProtocols(t *testing.T) {
	const target = "GraniteServiceVersion20100801"
	at := &cloudwatchv1.Timestamp{Seconds: new(60.5)}
	// In CBOR, this is the tag of a time, and 60.5 as a double.
	const tagged = "\xc1\xfb\x40\x4e\x40\x00\x00\x00\x00\x00"
	for _, c := range []struct {
		name string
		// address makes a request name an operation.
		address                  func(r *http.Request, operation string)
		put, wantTime, wantError string
	}{
		{
			name:    "Query",
			address: func(r *http.Request, operation string) { r.URL.RawQuery = "Action=" + operation },
			put: "Namespace=a%3B&MetricData.member.1.MetricName=m&MetricData.member.1.Value=-2" +
				"&MetricData.member.1.Timestamp=1970-01-01T00:01:00.5Z",
			wantTime:  "<StateUpdatedTimestamp>1970-01-01T00:01:00.5Z<",
			wantError: "<Code>InvalidFormat</Code>",
		},
		{
			name:      "JSON",
			address:   func(r *http.Request, operation string) { r.Header.Set("X-Amz-Target", target+"."+operation) },
			put:       `{"Namespace":"a;","MetricData":[{"MetricName":"m","Value":-2,"Timestamp":60.5}]}`,
			wantTime:  `"StateUpdatedTimestamp":60.5`,
			wantError: `"__type":"InvalidFormatFault"`,
		},
		{
			name: "CBOR",
			address: func(r *http.Request, operation string) {
				r.Header.Set("Smithy-Protocol", "rpc-v2-cbor")
				r.URL.Path = "/service/" + target + "/operation/" + operation
			},
			put:       "\xa2\x69Namespace\x62a;\x6aMetricData\x81\xa3\x6aMetricName\x61m\x65Value\x21\x69Timestamp" + tagged,
			wantTime:  "StateUpdatedTimestamp" + tagged,
			wantError: "__type\x72InvalidFormatFault",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn := &services{answer: &cloudwatchv1.PutMetricDataResponse{}}
			g, err := New(Config{Conn: conn})
			if err != nil {
				t.Fatal(err)
			}
			call := func(operation, body string, status int, want string) {
				t.Helper()
				var compressed bytes.Buffer
				zip := gzip.NewWriter(&compressed)
				_, err := io.WriteString(zip, body)
				if err := errors.Join(err, zip.Close()); err != nil {
					t.Fatal(err)
				}
				r := httptest.NewRequest(http.MethodPost, "http://localhost/", &compressed)
				r.Header.Set("Content-Encoding", "gzip")
				r.Header.Set("Authorization",
					"AWS4-HMAC-SHA256 Credential=A/20260101/us-west-2/monitoring/aws4_request, SignedHeaders=host, Signature=0")
				c.address(r, operation)
				w := httptest.NewRecorder()
				g.ServeHTTP(w, r)
				if w.Code != status || !strings.Contains(w.Body.String(), want) {
					t.Errorf("%s: got %d %q, want %d with %q", operation, w.Code, w.Body, status, want)
				}
			}
			call("PutMetricData", c.put, http.StatusOK, "")
			want := &cloudwatchv1.PutMetricDataRequest{
				Namespace:  new("a;"),
				MetricData: []*cloudwatchv1.MetricDatum{{MetricName: new("m"), Value: new(-2.0), Timestamp: at}},
			}
			if !proto.Equal(conn.request, want) {
				t.Errorf("decoded request: got %v, want %v", conn.request, want)
			}
			call("PutMetricData", c.put[:len(c.put)-1], http.StatusBadRequest, "")
			call("PutMetricData", strings.Repeat(" ", maxFormBytes+1), http.StatusRequestEntityTooLarge, "smaller batches")
			call("ListMetrics", "", http.StatusNotImplemented, "does not implement ListMetrics")
			conn.answer = &cloudwatchv1.DescribeAlarmsResponse{MetricAlarms: []*cloudwatchv1.MetricAlarm{{StateUpdatedTimestamp: at}}}
			call("DescribeAlarms", "", http.StatusOK, c.wantTime)
			conn.err = apierr.New(apierr.KindInvalid, "InvalidFormat", "no")
			call("DescribeAlarms", "", http.StatusBadRequest, c.wantError)
		})
	}
}
