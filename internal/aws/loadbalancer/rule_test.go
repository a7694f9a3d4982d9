package loadbalancer

import (
	"net/http"
	"net/netip"
	"net/url"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

func TestConditions(t *testing.T) {
	request := &Request{
		Method: "GET",
		Host:   "Shop.Example.com",
		URL:    &url.URL{Path: "/public/../admin/users", RawQuery: "Version=V1"},
		Header: http.Header{"X-Team": {"orders"}},
		Source: netip.MustParseAddr("10.0.1.5"),
	}
	for text, want := range map[string]bool{
		`field: "host-header" host_header_config {values: "*.example.com"}`:                   true,
		`field: "host-header" host_header_config {values: "example.com"}`:                     false,
		`field: "path-pattern" path_pattern_config {values: "/x" values: "/admin/*"}`:         true,
		`field: "path-pattern" path_pattern_config {values: "/ADMIN/*" values: "/public/*"}`:  false,
		`field: "path-pattern" path_pattern_config {regex_values: "^/admin/.+s$"}`:            true,
		`field: "http-header" http_header_config {http_header_name: "x-team" values: "ORD*"}`: true,
		`field: "http-header" http_header_config {http_header_name: "x-other" values: "*"}`:   false,
		`field: "http-request-method" http_request_method_config {values: "POST"}`:            false,
		`field: "query-string" query_string_config {values {key: "version" value: "v?"}}`:     true,
		`field: "query-string" query_string_config {values {value: "v2"}}`:                    false,
		`field: "source-ip" source_ip_config {values: "10.0.0.0/16"}`:                         true,
		`field: "source-ip" source_ip_config {values: "192.0.2.0/24"}`:                        false,
	} {
		condition := &elbv2v1.RuleCondition{}
		if err := prototext.Unmarshal([]byte(text), condition); err != nil {
			t.Fatal(err)
		}
		rules, err := CompileRules([]*elbv2v1.Rule{{Conditions: []*elbv2v1.RuleCondition{condition}}})
		if got := rules.Match(request) != nil; err != nil || got != want {
			t.Errorf("%s: matches is %v (%v), want %v", text, got, err, want)
		}
	}
}
