package console

import (
	"net/url"
	"testing"
)

func TestFunctionInAForm(t *testing.T) {
	for text, isValid := range map[string]bool{
		" orders ":       true,
		"orders:$LATEST": true,
		"arn:aws-cn:lambda:cn-north-1:123456789012:function:orders:live": true,
		"orders:${stageVariables.alias}":                                 true,
		"http://127.0.0.1:9000/":                                         true,
		"arn:aws:no function":                                            false,
		"arn:aws:sqs:us-west-2:123456789012:orders":                      false,
		"my orders": false,
	} {
		values := url.Values{functionField: {"uri"}, "uri": {text}}
		if _, err := withFunctionURI(values, user{}); (err == nil) != isValid {
			t.Errorf("%q: got the error %v, want valid = %t", text, err, isValid)
		}
	}
}
