package auth

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

func TestCloudWatchActions(t *testing.T) {
	const arn = "arn:aws:cloudwatch:us-west-2:123456789012:alarm:"
	methods := cloudwatchv1.File_postern_cloudwatch_v1_cloudwatch_proto.Services().Get(0).Methods()
	for _, c := range []struct {
		operation protoreflect.Name
		request   proto.Message
		want      string
	}{
		{"PutMetricData", &cloudwatchv1.PutMetricDataRequest{}, "[{cloudwatch:PutMetricData [*]}]"},
		{"DescribeAlarms", &cloudwatchv1.DescribeAlarmsRequest{}, "[{cloudwatch:DescribeAlarms [@*]}]"},
		{"DeleteAlarms", &cloudwatchv1.DeleteAlarmsRequest{AlarmNames: []string{"a", "b"}}, "[{cloudwatch:DeleteAlarms [@a @b]}]"},
		{"UntagResource", &cloudwatchv1.UntagResourceRequest{ResourceArn: new(arn + "a")}, "[{cloudwatch:UntagResource [@a]}]"},
		{
			"PutMetricAlarm",
			&cloudwatchv1.PutMetricAlarmRequest{AlarmName: new("a"), Tags: []*cloudwatchv1.Tag{{Key: new("team")}}},
			"[{cloudwatch:PutMetricAlarm [@a]} {cloudwatch:TagResource [@a]}]",
		},
		{
			"PutMetricAlarm",
			&cloudwatchv1.PutMetricAlarmRequest{AlarmName: new("a"), Tags: []*cloudwatchv1.Tag{{Key: new("aws:cloudformation:stack-id")}}},
			"[{cloudwatch:PutMetricAlarm [@a]}]",
		},
	} {
		got := fmt.Sprint(actionsOf(methods.ByName(c.operation), c.request, lookup{Account: "123456789012", Region: "us-west-2"}))
		if want := strings.ReplaceAll(c.want, "@", arn); got != want {
			t.Errorf("actions of %s: got %s, want %s", c.operation, got, want)
		}
	}
}
