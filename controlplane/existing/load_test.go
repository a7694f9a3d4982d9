package existing

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/internal/vpc/topology"
	acmv1 "github.com/posternhq/postern/proto/postern/acm/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// shown returns a response as JSON without white space.
func shown(response proto.Message, err error) string {
	if err != nil {
		return err.Error()
	}
	return strings.Join(strings.Fields(protojson.Format(response)), "")
}

func TestClientsSeeTheNetwork(t *testing.T) {
	l := newLab(t)
	l.loadAccount()
	ctx := l.in(home)
	byStack := &ec2v1.DescribeVpcsRequest{Filters: filters("tag:aws:cloudformation:stack-name", "network")}
	wantParts(t, shown(l.ec2.DescribeVpcs(ctx, byStack)), "vpc-0000000a", "vpc-cidr-assoc-0000000b", "2001:db8:1:100::/56")
	defaults := must(l.ec2.DescribeVpcs(ctx, &ec2v1.DescribeVpcsRequest{Filters: filters("is-default", "true")})).GetVpcs()
	if len(defaults) != 1 || defaults[0].GetVpcId() != "vpc-0000000d" {
		t.Errorf("the default VPCs are %v, want only the exported one", defaults)
	}
	wantParts(t, shown(l.ec2.DescribeVpcs(l.in(Place{"444455556666", home.Region}), &ec2v1.DescribeVpcsRequest{})), "vpc-0000000b")
	wantParts(t, shown(l.ec2.DescribeRouteTables(ctx, &ec2v1.DescribeRouteTablesRequest{Filters: filters("association.main", "true")})),
		"rtb-0000000a", `"transitGatewayId":"tgw-0000000a","origin":"CreateRoute","state":"active"`,
		`"transitGatewayId":"tgw-0000000d","origin":"CreateRoute","state":"blackhole"`)
	wantParts(t, shown(l.ec2.DescribeNatGateways(ctx, &ec2v1.DescribeNatGatewaysRequest{})), "eni-0000000c", "10.40.3.9", "203.0.113.12")
	wantParts(t, shown(l.ec2.DescribeVpcEndpoints(ctx, &ec2v1.DescribeVpcEndpointsRequest{VpcEndpointIds: []string{"vpce-0000000a"}})),
		`"state":"available"`, "vpce-0000000a-0h4w5u94-us-east-1f.execute-api", `["eni-0000000a","eni-0000000f"]`)
	wantParts(t, shown(l.ec2.DescribeSecurityGroups(ctx, &ec2v1.DescribeSecurityGroupsRequest{Filters: filters("group-name", "clients")})),
		reach.ServicePrefixList(home.Region, "com.amazonaws.us-east-1.s3"))
	closed := must(l.ec2.DescribeSecurityGroupRules(ctx, &ec2v1.DescribeSecurityGroupRulesRequest{Filters: filters("group-id", "sg-0000000d")}))
	if len(closed.GetSecurityGroupRules()) > 0 {
		t.Errorf("the closed default group has rules: %v", closed)
	}

	// A project can use the account's further zones, and the zones keep distinct IDs.
	zones := map[string]string{}
	for _, z := range must(l.ec2.DescribeAvailabilityZones(ctx, &ec2v1.DescribeAvailabilityZonesRequest{})).GetAvailabilityZones() {
		zones[z.GetZoneId()] = z.GetZoneName()
	}
	if len(zones) != 4 || zones["use1-az2"] != "us-east-1a" || zones["use1-az5"] != "us-east-1f" {
		t.Errorf("the zones are %v", zones)
	}
	another := &ec2v1.CreateSubnetRequest{VpcId: new("vpc-0000000a"), CidrBlock: new("10.40.9.0/24"), AvailabilityZone: new("us-east-1f")}
	wantParts(t, shown(l.ec2.CreateSubnet(ctx, another)), "use1-az5")
}

func TestClientsSeeOtherKinds(t *testing.T) {
	l := newLab(t)
	notes := l.loadAccount().GetNotes()
	ctx := l.in(home)
	zones := route53v1.NewRoute53Client(l.conn)
	wantParts(t, shown(zones.GetHostedZone(ctx, &route53v1.GetHostedZoneRequest{Id: "ZPRIVATE"})), "vpc-0000000a", "vpc-0000000b")
	wantParts(t, shown(zones.ListResourceRecordSets(ctx, &route53v1.ListResourceRecordSetsRequest{Id: "ZPRIVATE"})),
		"10.50.0.8", "vpce-0000000a-0h4w5u94", "052.example.com", "Z3AQBSTGFYJSTF")
	wantParts(t, shown(acmv1.NewACMClient(l.conn).ListCertificates(ctx, &acmv1.ListCertificatesRequest{})),
		"certificate/11111111-2222-3333-4444-555555555555", "*.example.com")
	roles := iamv1.NewIAMClient(l.conn)
	wantParts(t, shown(roles.GetRole(ctx, &iamv1.GetRoleRequest{RoleName: new("worker")})), "role/team/worker", "AROAEXAMPLEEXAMPLE001")
	wantParts(t, shown(roles.ListAttachedRolePolicies(ctx, &iamv1.ListAttachedRolePoliciesRequest{RoleName: new("worker")})),
		"policy/invoke", "AWSLambdaVPCAccessExecutionRole")
	for arn, want := range map[string]bool{"role/team/worker": false, "role/listed": true} {
		if got := identity.HasUnknownPermissions(l.view(), "arn:aws:iam::111122223333:"+arn); got != want {
			t.Errorf("the permissions of %s are unknown: %v, want %v", arn, got, want)
		}
	}
	wantParts(t, shown(lambdav1.NewLambdaClient(l.conn).ListLayerVersions(ctx, &lambdav1.ListLayerVersionsRequest{LayerName: new("tools")})),
		"layer:tools:7")
	names := []string{"/network/vpc:3", "/db/password", "/cdk-bootstrap/hnb659fds/version"}
	wantParts(t, shown(ssmv1.NewSSMClient(l.conn).GetParameters(ctx, &ssmv1.GetParametersRequest{Names: names, WithDecryption: new(true)})),
		"vpc-0000000a", "postern-placeholder-for-a-secret", `"invalidParameters":["/cdk-bootstrap/hnb659fds/version"]`)

	want := []string{"cannot load these kinds: TransitGateways in", "type GatewayLoadBalancer", "role listed is assumed"}
	wantParts(t, strings.Join(notes, "\n"), want...)
	if len(notes) != len(want) {
		t.Errorf("got these notes, want %d:\n%s", len(want), strings.Join(notes, "\n"))
	}
}

func TestUnloadedPartsAreUnknown(t *testing.T) {
	l := newLab(t)
	l.loadAccount()
	network := reach.Topology(l.view())
	host := func(vpc, address string) topology.End {
		return topology.Host(network.VPC(vpc), netip.MustParseAddr(address))
	}
	for address, want := range map[string]bool{
		"10.50.0.8":   true, // transit gateway
		"192.168.0.1": true, // VPN gateway
		"10.42.0.1":   true, // peer that is not loaded
		"10.41.1.9":   false,
		"10.43.0.1":   false, // blackhole
		"192.0.2.1":   false,
	} {
		if _, got := host("vpc-0000000a", "10.40.1.9").RouteIntoUnknown(netip.MustParseAddr(address)); got != want {
			t.Errorf("the route to %s is unknown: %v, want %v", address, got, want)
		}
	}
	door := host("vpc-0000000a", "10.40.1.97")
	for _, c := range []struct {
		from topology.End
		port int32
		want string
	}{
		{host("vpc-0000000b", "10.41.1.9"), 443, "unknown route"},
		{host("vpc-0000000b", "10.41.1.9"), 80, "unknown route, stopped by ingress rules"},
		{host("vpc-0000000a", "10.40.3.20"), 443, "stopped by ingress rules"},
		{host("vpc-0000000a", "10.40.3.20"), 8443, "unknown ingress rules"},
	} {
		var got []string
		for _, hop := range network.Connect(c.from, door, c.port) {
			if hop.Unknown {
				got = append(got, "unknown "+hop.Kind)
			} else if !hop.Passes {
				got = append(got, "stopped by "+hop.Kind)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("from %s to port %d: %q, want %s", c.from.Address, c.port, got, c.want)
		}
	}
	if hops := network.Connect(door, host("vpc-0000000a", "10.40.2.9"), 22); topology.Obstacle(hops).Kind != topology.KindACL {
		t.Errorf("the subnet's own network ACL does not stop port 22: %v", hops)
	}

	for vpc, subnet := range map[string]string{"vpc-0000000a": "subnet-0000000a", "vpc-0000000b": "subnet-0000000b"} {
		address := netip.MustParsePrefix(network.VPC(vpc).GetSubnets()[subnet].GetCidr()).Addr().Next().String()
		eni := &ec2v1.NetworkInterface{VpcId: &vpc, SubnetId: &subnet, PrivateIpAddress: &address}
		from, _ := reach.At(l.view(), l.view().Find(statev1.Type_TYPE_VPC, "", vpc).GetKey(), eni)
		way := reach.WayOut(l.view(), from, "example.org", 443)
		if hasNAT := vpc == "vpc-0000000a"; way.Failure != "" || hasNAT != (way.Unchecked == "") {
			t.Errorf("the way out of %s has the failure %q, and leaves %q unchecked", vpc, way.Failure, way.Unchecked)
		}
	}
}

func TestLoadingAgainChangesNothing(t *testing.T) {
	l := newLab(t)
	first := l.loadAccount()
	before := l.view().Index()
	second := l.loadAccount()
	total := uint32(0)
	for _, c := range first.GetCounts() {
		total += c.GetCount()
	}
	if l.view().Index() != before || second.GetUnchanged() != total {
		t.Errorf("the version went from %d to %d, and %d of %d resources were unchanged", before, l.view().Index(), second.GetUnchanged(), total)
	}
}

const (
	oneVPC    = `{"Vpcs": [{"VpcId": "vpc-0000000a", "CidrBlock": "10.40.0.0/16"}]}`
	oneSubnet = `{"Subnets": [{"SubnetId": "subnet-0000000a", "VpcId": "vpc-0000000a", "CidrBlock": "10.40.1.0/24",
		"AvailabilityZone": "eu-west-1b"}]}`
)

func TestShortFilesGetDefaults(t *testing.T) {
	l := newLab(t)
	at := Place{"123456789012", "eu-west-1"}
	// The account has its automatic default VPC already.
	must(l.ec2.DescribeVpcs(l.in(at), &ec2v1.DescribeVpcsRequest{}))
	must(l.load("a.json", oneSubnet, "b.json", oneVPC, "c.json", oneVPC,
		"d.json", `{"SecurityGroups": [{"GroupId": "sg-0000000a", "VpcId": "vpc-0000000a"}]}`,
		"e.json", `{"Vpcs": [{"VpcId": "vpc-0000000d", "CidrBlock": "172.31.0.0/16", "IsDefault": true}]}`,
		"f.json", `{"VpcId": "vpc-0000000d", "EnableDnsHostnames": {"Value": false}}`))
	wantParts(t, shown(l.ec2.DescribeSecurityGroups(l.in(at), &ec2v1.DescribeSecurityGroupsRequest{GroupIds: []string{"sg-0000000a"}})),
		`"ipPermissionsEgress":[{"ipProtocol":"-1"`)
	defaults := must(l.ec2.DescribeVpcs(l.in(at), &ec2v1.DescribeVpcsRequest{Filters: filters("is-default", "true")})).GetVpcs()
	if len(defaults) != 1 || defaults[0].GetVpcId() != "vpc-0000000d" {
		t.Errorf("the default VPCs are %v, want only the exported one", defaults)
	}
	for vpc, want := range map[string]string{"vpc-0000000a": `"privateDnsEnabled":true`, "vpc-0000000d": "requires both enableDnsSupport"} {
		wantParts(t, shown(l.ec2.CreateVpcEndpoint(l.in(at), &ec2v1.CreateVpcEndpointRequest{
			VpcId: &vpc, VpcEndpointType: new("Interface"), ServiceName: new("com.amazonaws.eu-west-1.execute-api"),
		})), want)
	}
}

func TestDirectoriesHaveTheirOwnPlace(t *testing.T) {
	l := newLab(t)
	name := `{"Parameter": {"Name": "/name", "Value": "x"}}`
	loaded := must(l.load("eu/vpc.json", oneVPC, "eu/subnet.json", oneSubnet, "eu/name.json", name, "ap/name.json", name,
		"ap/vpc.json", `{"Vpcs": [{"VpcId": "vpc-0000000b", "CidrBlock": "10.40.0.0/16", "Region": "ap-south-1"}]}`))
	var got []string
	for _, c := range loaded.GetCounts() {
		got = append(got, c.GetKind()+" "+c.GetRegion())
	}
	want := []string{"VPC eu-west-1", "VPC ap-south-1", "subnet eu-west-1", "SSM parameter eu-west-1", "SSM parameter ap-south-1"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestCrossAccountRoleDoesNotDecideTheAccount(t *testing.T) {
	const parameter = `{"Parameter": {"Name": "/name", "Value": "x"}}`
	for principal, want := range map[string]string{
		`{"AWS": "arn:aws:iam::777788889999:root"}`:                  "777788889999",
		`{"AWS": "arn:aws:iam::777788889999:role/ci"}`:               "777788889999",
		`{"AWS": "arn:aws:iam::444455556666:root"}`:                  "444455556666",
		`{"AWS": "777788889999", "Service": "lambda.amazonaws.com"}`: "444455556666",
	} {
		exported := `{"Role": {"RoleName": "deploy", "Arn": "arn:aws:iam::444455556666:role/deploy", "AssumeRolePolicyDocument": ` +
			`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": ` + principal + `}]}}}`
		loaded := must(newLab(t).load("role.json", exported, "name.json", parameter)).GetCounts()
		if got := MainPlace(loaded).Account; got != want {
			t.Errorf("%s: the main account is %s, want %s", principal, got, want)
		}
	}
}

func TestFilesOfPowerShell(t *testing.T) {
	text := "\ufeff" + strings.ReplaceAll(oneVPC, ", ", ",\r\n") + "\r\n"
	wide := must(binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text))))
	for _, content := range []string{text, string(wide)} {
		if loaded, err := newLab(t).load("vpcs.json", content); err != nil || len(loaded.GetCounts()) != 1 {
			t.Errorf("%q: %v, %v", content, loaded, err)
		}
	}
}

func TestBadFiles(t *testing.T) {
	l := newLab(t)
	const inVPC = `"VpcId": "vpc-0000000a"`
	for content, want := range map[string]string{
		"":                        "bad.json:1:1: the file is empty",
		"[]":                      "bad.json:1:1: expected an object",
		"{\n\"Vpcs\": [\n{\n":     "bad.json:4:",
		"{\"Vpcs\": [\n{}]}":      "bad.json:2:1: the VPC has no VpcId",
		"{\"Vpcs\":\n3}":          "bad.json:2:1: Vpcs must be a list or an object",
		"{\"Subnets\": [\nnull]}": "bad.json:2:1: the subnet has no SubnetId",

		"{\"Vpcs\": [{\n\"VpcId\": \"vpc-1\"}]}":                        `bad.json:2:10: "vpc-1" is not the ID of a VPC`,
		"{\"Vpcs\": [{\"VpcId\": \"vpc-0000000b\",\n\"Tags\": \"a\"}]}": "bad.json:2:9: Tags must be a list",

		"{\"Subnets\": [\n" + `{"SubnetId": "subnet-0000000b", "CidrBlock": "10.99.0.0/24", ` + inVPC + "}]}": "" +
			"bad.json:2: subnet subnet-0000000b: The CIDR '10.99.0.0/24' is invalid. A subnet must have",
		`{"VpcEndpoints": [{"VpcEndpointId": "vpce-0000000a", ` + inVPC + "}]}": "ServiceName is missing",
		`{"SecurityGroups": [{"GroupId": "sg-0000000a", "IpPermissions": [{"IpProtocol": "tcp"}], ` + inVPC + "}]}": "" +
			"bad.json:1: security group sg-0000000a: Invalid value 'Must specify both from and to ports",
		`{"VpcEndpoints": [{"VpcEndpointId": "vpce-0000000a", "ServiceName": "com.amazonaws.us-west-2.execute-api", ` +
			`"SubnetIds": ["subnet-0000000f"], ` + inVPC + "}]}": "its subnet subnet-0000000f. Add the output of: aws ec2 describe-subnets",
	} {
		_, err := l.load("good.json", oneVPC, "bad.json", content)
		if err == nil {
			t.Fatalf("%q was loaded", content)
		}
		wantParts(t, err.Error(), want)
	}
	if l.view().Index() != 0 {
		t.Error("a load that failed has changed the state")
	}
}

func TestOmittedEndpointIsReported(t *testing.T) {
	l := newLab(t)
	l.loadAccount()
	// On one machine, only the first range of a VPC has addresses.
	loaded := must(l.load("a.json", `{"VpcEndpoints": [{"VpcEndpointId": "vpce-0000000f", "VpcId": "vpc-0000000a",
		"ServiceName": "com.amazonaws.us-east-1.execute-api", "PrivateDnsEnabled": false, "SubnetIds": ["subnet-0000000e"]}]}`))
	if !slices.Equal(loaded.GetOmittedEndpoints(), []string{"vpce-0000000f"}) {
		t.Errorf("the response is %v", loaded)
	}
}

// The check imagines a client in every subnet, including those in which no program can run on one machine.
func TestTracesStartInFurtherRanges(t *testing.T) {
	l := newLab(t)
	l.loadAccount()
	owner := service.Caller{Account: home.Account, Region: home.Region}
	eni, _, err := ec2.ClientInterface(l.cfg.Config, l.view(), owner, "vpc-0000000a", "subnet-0000000e", nil)
	if err != nil || eni.GetPrivateIpAddress() != "100.64.9.4" {
		t.Errorf("the client is %v: %v", eni, err)
	}
	vpc := home.key(statev1.Type_TYPE_VPC, "vpc-0000000a").Proto()
	if ec2.CheckBindable(l.view(), vpc, "subnet-0000000e") == nil || ec2.CheckBindable(l.view(), vpc, "subnet-0000000a") != nil {
		t.Error("programs must be able to run in the first range, and only there")
	}
}

func TestExistingRecordsDifferFromTheProjects(t *testing.T) {
	l := newLab(t)
	l.loadAccount()
	own := recordSet{Name: "own.example.com", Type: "A", ResourceRecords: []*route53v1.ResourceRecord{{Value: new("10.40.1.97")}}}
	must(route53v1.NewRoute53Client(l.conn).ChangeResourceRecordSets(l.in(home), &route53v1.ChangeResourceRecordSetsRequest{
		Id:          "ZPRIVATE",
		ChangeBatch: &route53v1.ChangeBatch{Changes: []*route53v1.Change{{Action: new("CREATE"), ResourceRecordSet: own.message()}}},
	}))
	var ofProject []string
	for r := range l.view().All(statev1.Type_TYPE_RRSET) {
		if !reach.IsExistingRecord(l.view(), r) {
			ofProject = append(ofProject, r.GetRrset().GetName())
		}
	}
	if !slices.Equal(ofProject, []string{"own.example.com."}) {
		t.Errorf("the project's records are %q", ofProject)
	}
}

func TestClientsGetNoExemptions(t *testing.T) {
	l := newLab(t)
	l.loadAccount()
	_, err := l.ec2.AuthorizeSecurityGroupIngress(l.in(home), &ec2v1.AuthorizeSecurityGroupIngressRequest{
		GroupId: new("sg-0000000b"), SourceSecurityGroupName: new("sg-0000000c"),
	})
	if err == nil || apierr.FromGRPC(err).Kind != apierr.KindNotFound {
		t.Errorf("a rule for a group that is not loaded: %v", err)
	}
}

func TestReadFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a.json", "eu/b.JSON", "notes.txt", ".git/c.json"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(oneVPC), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, ignored, err := ReadFiles([]string{dir})
	if err != nil || len(files) != 2 || !slices.Equal(ignored, []string{filepath.Join(dir, "notes.txt")}) {
		t.Errorf("read %d files and ignored %q: %v", len(files), ignored, err)
	}
	if _, _, err := ReadFiles([]string{t.TempDir()}); err == nil {
		t.Error("an empty directory was accepted")
	}
}

// FuzzLoad checks that no file makes the loader or a service panic, and that every refusal names the file.
func FuzzLoad(f *testing.F) {
	for _, name := range must(filepath.Glob("testdata/account/*.json")) {
		f.Add(must(os.ReadFile(name)))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		l := newLab(t)
		loaded, err := l.load("fuzz.json", string(content))
		// Package rpc reports a panic in a service as an internal error.
		if strings.Contains(fmt.Sprint(loaded.GetNotes(), err), ": internal error") {
			t.Fatal(loaded.GetNotes(), err)
		}
		if err != nil && !strings.HasPrefix(apierr.FromGRPC(err).Message, "fuzz.json:") {
			t.Fatal(err)
		}
		for r := range l.view().All(statev1.Type_TYPE_VPC) {
			if reach.VPCFacts(l.view(), r.GetKey().GetId()) == nil {
				t.Fatalf("%v has no facts", r)
			}
		}
	})
}
