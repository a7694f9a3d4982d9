package existing

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
)

func TestMissesOfAnEmptyAccount(t *testing.T) {
	l := newLab(t)
	ctx := l.in(home)
	parameters := ssmv1.NewSSMClient(l.conn)
	roles := iamv1.NewIAMClient(l.conn)
	// The calls' errors are what the test is about.
	_, _ = l.ec2.CreateSecurityGroup(ctx, &ec2v1.CreateSecurityGroupRequest{VpcId: new("vpc-0000000a"), GroupName: new("a"), GroupDescription: new("a")})
	_, _ = l.ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{Filters: filters("tag:Tier", "private")})
	_, _ = parameters.GetParameters(ctx, &ssmv1.GetParametersRequest{Names: []string{"/db/password:2", "/own", "/cdk-bootstrap/x/version"}})
	_, _ = parameters.GetParameter(ctx, &ssmv1.GetParameterRequest{Name: new("$(reboot)")})
	_, _ = roles.GetRole(ctx, &iamv1.GetRoleRequest{RoleName: new("worker")})
	_, _ = route53v1.NewRoute53Client(l.conn).GetHostedZone(ctx, &route53v1.GetHostedZoneRequest{Id: "ZONE"})

	// The project's own resources are not missed, before they exist or after a rollback.
	must(parameters.PutParameter(ctx, &ssmv1.PutParameterRequest{Name: new("/own"), Value: new("x"), Type: new("String")}))
	own := must(l.ec2.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.0.0.0/16")})).GetVpc().GetVpcId()
	must(l.ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{Filters: filters("vpc-id", own)}))
	must(l.ec2.DeleteVpc(ctx, &ec2v1.DeleteVpcRequest{VpcId: &own}))
	_, _ = l.ec2.DescribeVpcs(ctx, &ec2v1.DescribeVpcsRequest{VpcIds: []string{own}})

	advice := l.misses.Advise(l.view(), nil, "account")
	want := []string{
		"the VPC vpc-0000000a in account 111122223333, us-east-1",
		"the subnet that matches tag:Tier=private in account 111122223333, us-east-1",
		"the SSM parameter /db/password in account 111122223333, us-east-1",
		`the SSM parameter "$(reboot)" in account 111122223333, us-east-1`,
		"the role worker in account 111122223333",
		"the hosted zone ZONE in account 111122223333",
	}
	if diff := cmp.Diff(want, advice.Absent); diff != "" {
		t.Error(diff)
	}
	commands := strings.Join(advice.Commands, "\n")
	wantParts(t, commands,
		"aws ec2 describe-subnets --filters Name=vpc-id,Values=vpc-0000000a --region us-east-1 --output json > account/subnets-vpc-0000000a.json",
		"aws ssm get-parameter --name /db/password --region us-east-1 --output json > account/us-east-1-parameter-db-password.json",
		"[?RoleName=='worker']", "list-resource-record-sets --hosted-zone-id ZONE --output json > account/records-ZONE.json")
	if strings.Contains(commands, "reboot") || strings.Contains(commands, "decrypt") {
		t.Errorf("the commands are not harmless:\n%s", commands)
	}
}

func TestMissesInAnotherPlace(t *testing.T) {
	l := newLab(t)
	loaded := l.loadAccount().GetCounts()
	if got := MainPlace(loaded); got != home {
		t.Errorf("the main place is %v, want %v", got, home)
	}
	elsewhere := l.in(Place{home.Account, "eu-west-1"})
	_, _ = l.ec2.DescribeSubnets(elsewhere, &ec2v1.DescribeSubnetsRequest{SubnetIds: []string{"subnet-0000000a"}})
	_, _ = l.ec2.DescribeVpcs(elsewhere, &ec2v1.DescribeVpcsRequest{Filters: filters("tag:Name", "shared")})
	// This request fails for another reason than a missing VPC.
	_, _ = l.ec2.CreateSecurityGroup(l.in(home), &ec2v1.CreateSecurityGroupRequest{
		VpcId: new("vpc-0000000a"), GroupName: new("clients"), GroupDescription: new("a"),
	})
	const places = " in account 111122223333, eu-west-1, but the files are for account 111122223333, us-east-1."
	want := Advice{
		Misplaced: []string{
			"The command looked for the subnet subnet-0000000a" + places,
			"The command looked for the VPC that matches tag:Name=shared" + places,
		},
		Collisions: []string{"CreateSecurityGroup"},
	}
	if diff := cmp.Diff(want, l.misses.Advise(l.view(), loaded, "account")); diff != "" {
		t.Error(diff)
	}
}

func TestExportsWriteDistinctFiles(t *testing.T) {
	files := map[string]bool{}
	ofVPCs := exportNetwork("d", "eu-west-1", "vpc-0000000a", "vpc-0000000b")
	for _, line := range append(ofVPCs, exportNetwork("d", "", "vpce-0000000a")...) {
		command, file, _ := strings.Cut(line, " > ")
		if files[file] || !strings.HasPrefix(command, "aws ec2 describe-") || strings.Contains(line, "{") {
			t.Errorf("bad or repeated: %s", line)
		}
		files[file] = true
	}
}
