package route53

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

const webCheck = `type: "HTTPS" fully_qualified_domain_name: "shop.example" `

// checkRequest returns a request for the check with a configuration in the text format of Protocol Buffers.
func checkRequest(t *testing.T, reference, text string) *route53v1.CreateHealthCheckRequest {
	t.Helper()
	config := &route53v1.HealthCheckConfig{}
	if err := prototext.Unmarshal([]byte(text), config); err != nil {
		t.Fatal(err)
	}
	return &route53v1.CreateHealthCheckRequest{CallerReference: &reference, HealthCheckConfig: config}
}

func (l *zoneLab) createCheck(reference, text string) string {
	l.Helper()
	created, err := l.CreateHealthCheck(l.Ctx(), checkRequest(l.T, reference, text))
	return servicetest.Must(l.T, created, err).GetHealthCheck().GetId()
}

func (l *zoneLab) deleteCheck(id string) error {
	_, err := l.DeleteHealthCheck(l.Ctx(), &route53v1.DeleteHealthCheckRequest{HealthCheckId: id})
	return err
}

func (l *zoneLab) wantCheckWarning(call func(context.Context) error, want string) {
	l.Helper()
	ctx, headers := servicetest.WithHeaders(l.Ctx())
	err := call(ctx)
	if got := headers.Get("x-postern-warning"); err != nil || len(got) != 1 || !strings.Contains(got[0], want) {
		l.Errorf("the warnings are %q, %v; want one with %q", got, err, want)
	}
}

func TestRefusedHealthChecks(t *testing.T) {
	l := newZoneLab(t)
	for config, want := range map[string]string{
		`type: "PING"`:                             "enum value set",
		`type: "RECOVERY_CONTROL"`:                 "does not implement",
		`type: "HTTP"`:                             "IPAddress or FullyQualifiedDomainName",
		`type: "TCP" ip_address: "198.18.0.1"`:     "Port",
		`type: "HTTP" ip_address: "10.0.0.1"`:      "forbidden",
		`type: "HTTP" ip_address: "127.0.0.1"`:     "forbidden",
		`type: "HTTP" ip_address: "192.0.2.1"`:     "forbidden",
		webCheck + `request_interval: 20`:          "10 or 30",
		webCheck + `search_string: "ok"`:           "must not have SearchString",
		webCheck + `resource_path: "/a b"`:         "percent-encoded",
		webCheck + `endpoint_type: "PRIVATE"`:      "HealthCheckSourceId",
		webCheck + `regions {values: "us-east-1"}`: "at least 3",

		`type: "CALCULATED" health_threshold: 1 child_health_checks {values: ["a", "a"]}`: "each once",
		`type: "CALCULATED" health_threshold: 1 child_health_checks {values: "a"}`:        "does not exist",
		`type: "CLOUDWATCH_METRIC" alarm_identifier {name: "a" region: "us-west-2"}`:      "does not exist",
	} {
		if _, err := l.CreateHealthCheck(l.Ctx(), checkRequest(t, "r", config)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("creating {%s} returned %v, want an error with %q", config, err, want)
		}
	}
}

func TestHealthCheckLife(t *testing.T) {
	l := newZoneLab(t)
	l.wantCheckWarning(func(ctx context.Context) error {
		_, err := l.CreateHealthCheck(ctx, checkRequest(t, "web", webCheck))
		return err
	}, "does not simulate shop.example")
	id := l.createCheck("web", webCheck)
	parent := l.createCheck("parent", fmt.Sprintf(`type: "CALCULATED" health_threshold: 1 child_health_checks {values: %q}`, id))
	page, err := l.ListHealthChecks(l.Ctx(), &route53v1.ListHealthChecksRequest{Maxitems: new("1")})
	if err != nil || page.GetNextMarker() != max(id, parent) {
		t.Errorf("the first page is %v, %v; want the next marker %s", page, err, max(id, parent))
	}
	update := &route53v1.UpdateHealthCheckRequest{HealthCheckId: id, HealthCheckVersion: new(int64(1)), Inverted: new(true)}
	_, err = l.UpdateHealthCheck(servicetest.As(t.Context(), "999999999999", servicetest.Region), update)
	servicetest.WantCode(t, err, "NoSuchHealthCheck")
	updated, err := l.UpdateHealthCheck(l.Ctx(), update)
	if config := updated.GetHealthCheck().GetHealthCheckConfig(); err != nil || !config.GetInverted() || config.GetPort() != 443 {
		t.Errorf("the updated check is %v, %v; want it inverted, with port 443", config, err)
	}
	_, err = l.UpdateHealthCheck(l.Ctx(), update)
	servicetest.WantCode(t, err, "HealthCheckVersionMismatch")
	servicetest.WantCode(t, l.deleteCheck(id), "InvalidInput")
	if err := errors.Join(l.deleteCheck(parent), l.deleteCheck(id)); err != nil {
		t.Fatalf("deleting the checks: %v", err)
	}
	_, err = l.CreateHealthCheck(l.Ctx(), checkRequest(t, "web", webCheck))
	servicetest.WantCode(t, err, "HealthCheckAlreadyExists")
}

func TestCheckCopiesAlarm(t *testing.T) {
	l := newZoneLab(t)
	putAlarm := func(period int32) {
		a := &cloudwatchv1.MetricAlarm{Namespace: new("AWS/SQS"), Period: &period, EvaluationPeriods: new(int32(1))}
		l.Cluster.Put(t, state.NewRecord(service.CallerOf(l.Ctx()).Key(statev1.Type_TYPE_METRIC_ALARM, "a"), a))
	}
	putAlarm(60)
	id := l.createCheck("r", fmt.Sprintf(`type: "CLOUDWATCH_METRIC" alarm_identifier {name: "a" region: %q}`, servicetest.Region))
	wantPeriod := func(want int32) {
		t.Helper()
		read, err := l.GetHealthCheck(l.Ctx(), &route53v1.GetHealthCheckRequest{HealthCheckId: id})
		if got := read.GetHealthCheck().GetCloudWatchAlarmConfiguration().GetPeriod(); got != want {
			t.Errorf("the check's period is %d, %v; want %d", got, err, want)
		}
	}
	update := func(ctx context.Context) error {
		_, err := l.UpdateHealthCheck(ctx, &route53v1.UpdateHealthCheckRequest{HealthCheckId: id})
		return err
	}
	putAlarm(120)
	wantPeriod(60)
	l.wantCheckWarning(update, "AWS/SQS")
	wantPeriod(120)
	putAlarm(10)
	servicetest.WantCode(t, update(l.Ctx()), "InvalidInput")
}

func TestHealthCheckSource(t *testing.T) {
	l := newZoneLab(t)
	l.Route53Server = New(l.Config, WithInterfaces(ec2.ManagedInterfaces))
	l.Profile("instant")
	vpc := l.makeVPC()
	group, err := l.CreateSecurityGroup(l.Ctx(), &ec2v1.CreateSecurityGroupRequest{VpcId: &vpc, GroupName: new("g"), GroupDescription: new("g")})
	servicetest.Must(t, group, err)
	config := &route53v1.HealthCheckSourceConfig{VpcId: &vpc}
	var subnet *ec2v1.Subnet
	for i, letter := range []string{"a", "b", "c"} {
		subnet = l.Subnet(vpc, fmt.Sprintf("10.0.%d.0/24", i), servicetest.Region+letter)
		config.SubnetConfigurationList = append(config.SubnetConfigurationList, &route53v1.SubnetConfiguration{
			SubnetId:            subnet.SubnetId,
			AvailabilityZoneId:  subnet.AvailabilityZoneId,
			SecurityGroupIdList: []string{group.GetGroupId()},
		})
	}
	create := func(want string) string {
		t.Helper()
		created, err := l.CreateHealthCheckSource(l.Ctx(), &route53v1.CreateHealthCheckSourceRequest{HealthCheckSourceConfig: config})
		id := servicetest.Must(t, created, err).GetHealthCheckSourceId()
		read, err := l.GetHealthCheckSource(l.Ctx(), &route53v1.GetHealthCheckSourceRequest{HealthCheckSourceId: id})
		if read.GetHealthCheckSource().GetHealthCheckSourceStatus() != want {
			t.Fatalf("the new source is %v, %v; want the status %s", read, err, want)
		}
		return id
	}
	const private = webCheck + `endpoint_type: "PRIVATE" health_check_source_id: %q`
	source := create(sourceCompleted)
	check := l.createCheck("private", fmt.Sprintf(private, source))
	deleteSource := &route53v1.DeleteHealthCheckSourceRequest{HealthCheckSourceId: source}
	_, err = l.DeleteHealthCheckSource(l.Ctx(), deleteSource)
	servicetest.WantCode(t, err, "InvalidInput")
	deleteSubnet := &ec2v1.DeleteSubnetRequest{SubnetId: subnet.SubnetId}
	_, err = l.DeleteSubnet(l.Ctx(), deleteSubnet)
	servicetest.WantCode(t, err, "DependencyViolation")

	checkErr := l.deleteCheck(check)
	_, sourceErr := l.DeleteHealthCheckSource(l.Ctx(), deleteSource)
	_, subnetErr := l.DeleteSubnet(l.Ctx(), deleteSubnet)
	if err := errors.Join(checkErr, sourceErr, subnetErr); err != nil {
		t.Fatalf("deleting the check, its source and a subnet: %v", err)
	}
	_, err = l.CreateHealthCheck(l.Ctx(), checkRequest(t, "failed", fmt.Sprintf(private, create(sourceFailed))))
	servicetest.WantCode(t, err, "InvalidInput")
}
