package awshttp

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

func TestExplainPasted(t *testing.T) {
	for request, want := range map[proto.Message]string{
		&apigatewayv1.GetRestApiRequest{RestApiId: "abcde12345\u200b"}:          "U+200B",
		&ec2v1.DescribeVpcsRequest{VpcIds: []string{"vpc-1", "vpc\u20132"}}:     "U+2013",
		&apigatewayv1.GetRestApiRequest{RestApiId: "abcde12345"}:                "",
		&apigatewayv1.CreateRestApiRequest{Description: new("a\u200bsentence")}: "",
	} {
		got := addLookalikeCharacterHint(apierr.BadRequest("refused"), request.ProtoReflect()).Message
		if want == "" && got != "refused" || !strings.Contains(got, want) {
			t.Errorf("%v: the message is %q, want a note about %q", request, got, want)
		}
	}
}
