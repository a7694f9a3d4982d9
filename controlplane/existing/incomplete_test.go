package existing

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/vpc/topology"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
)

// exportedNetwork has an endpoint at 10.40.1.4, but lacks its group. In these tests, @ stands for the VPC's members.
const exportedNetwork = `{"Vpcs": [{@, "CidrBlock": "10.40.0.0/16", "State": "available",
	"CidrBlockAssociationSet": [{"CidrBlock": "198.19.0.0/16"}]}],
"Subnets": [{@, "SubnetId": "subnet-0000000a", "CidrBlock": "10.40.1.0/24", "AvailabilityZone": "eu-west-1a"},
	{@, "SubnetId": "subnet-0000000b", "CidrBlock": "10.40.2.0/24", "AvailabilityZone": "eu-west-1-dub-1a"}],
"VpcEndpoints": [{@, "VpcEndpointId": "vpce-0000000a", "ServiceName": "com.amazonaws.eu-west-1.execute-api",
	"State": "available", "SubnetIds": ["subnet-0000000a"], "Groups": [{"GroupId": "sg-0000000a"}],
	"DnsEntries": [{"DnsName": "vpce-0000000a-abcd1234.execute-api.eu-west-1.vpce.amazonaws.com", "HostedZoneId": "ZREAL"}]}]}`

var ireland = Place{home.Account, "eu-west-1"}

// loadNetwork loads exportedNetwork, and one file for each list of members.
func loadNetwork(t *testing.T, more ...string) *lab {
	expand := strings.NewReplacer("@", `"VpcId": "vpc-0000000a", "OwnerId": "111122223333"`).Replace
	files := []string{"network.json", expand(exportedNetwork)}
	for i, members := range more {
		files = append(files, fmt.Sprint(i, ".json"), "{"+expand(members)+"}")
	}
	l := newLab(t)
	if _, err := l.load(files...); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *lab) host(address string) topology.End {
	return topology.Host(reach.VPCFacts(l.view(), "vpc-0000000a"), netip.MustParseAddr(address))
}

func groupFor(cidr string) string {
	return `"SecurityGroups": [{@, "GroupId": "sg-0000000a", "GroupName": "sg-old", "Description": "é", "IpPermissionsEgress": [],
		"IpPermissions": [{"IpProtocol": "tcp", "FromPort": 443, "ToPort": 443, "IpRanges": [{"CidrIp": "` + cidr + `", "Description": "é"}]}]}]`
}

func tableWith(cidr, target, state string) string {
	return fmt.Sprintf(`"RouteTables": [{@, "RouteTableId": "rtb-0000000a", "Associations": [{"Main": true}],
		"Routes": [{"DestinationCidrBlock": %q, "GatewayId": %q, "State": %q}]}]`, cidr, target, state)
}

func TestOnlyKnownPartsDecide(t *testing.T) {
	acl := func(suffix, action string) string {
		entry := `"RuleNumber": 1, "Protocol": "-1", "CidrBlock": "0.0.0.0/0", "RuleAction": "` + action + `"`
		return fmt.Sprintf(`"NetworkAcls": [{@, "NetworkAclId": "acl-0000000%[1]s", "IsDefault": %[2]t,
			"Associations": [{"SubnetId": "subnet-0000000%[1]s"}], "Entries": [{%[3]s}, {%[3]s, "Egress": true}]}]`, suffix, suffix == "a", entry)
	}
	const cut = `, "NextToken": "x"`
	open := groupFor("10.0.0.0/8")
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"cut certificates":    {[]string{open, `"CertificateSummaryList": []` + cut}, ""},
		"both pages":          {[]string{open, acl("a", "allow") + cut, acl("b", "allow")}, ""},
		"lost ACL":            {[]string{open, acl("a", "allow") + cut}, "unknown network ACLs"},
		"lost default ACL":    {[]string{open, acl("b", "allow")}, "unknown network ACLs"},
		"known denial":        {[]string{open, acl("a", "deny") + cut}, "stopped by network ACLs"},
		"unreadable entry":    {[]string{open, acl("a", "allow"), acl("b", "inspect")}, "unknown network ACLs"},
		"lost group":          {nil, "unknown ingress rules"},
		"unreadable rule":     {[]string{groupFor("office")}, "unknown ingress rules"},
		"closed group":        {[]string{groupFor("10.9.0.0/16")}, "stopped by ingress rules"},
		"route to a firewall": {[]string{open, tableWith("10.40.1.0/24", "vpce-0000000f", "active")}, "unknown route"},
	} {
		l := loadNetwork(t, c.files...)
		got := ""
		for _, hop := range reach.Topology(l.view()).Connect(l.host("10.40.2.9"), l.host("10.40.1.4"), 443) {
			if hop.Unknown {
				got += "unknown " + hop.Kind
			} else if !hop.Passes {
				got += "stopped by " + hop.Kind
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestCallersBehindGateways(t *testing.T) {
	for _, c := range []struct{ admitted, table, want string }{
		{"192.168.7.0/24", tableWith("192.168.0.0/16", "vgw-0000000a", "active"), "vgw-0000000a"},
		{"192.0.0.0/8", tableWith("192.168.9.0/24", "tgw-0000000a", "active"), "tgw-0000000a"},
		{"192.186.0.0/16", tableWith("192.168.0.0/16", "vgw-0000000a", "active"), ""},
		{"192.168.0.0/16", tableWith("192.168.0.0/16", "vgw-0000000a", "blackhole"), ""},
		{"192.168.0.0/16", tableWith("0.0.0.0/0", "igw-0000000a", "active"), ""},
		{"0.0.0.0/0", tableWith("169.254.171.0/24", "VpcLattice", "active"), ""},
	} {
		l := loadNetwork(t, groupFor(c.admitted), c.table)
		got, ranges := reach.Topology(l.view()).UnloadedWayIn(l.host("10.40.1.4"), 443)
		if got != c.want || (len(ranges) > 0) != (c.want != "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestZonesOfAnExport(t *testing.T) {
	l := loadNetwork(t, `"HostedZones": [{"Id": "Z1", "Name": "example.com"}]`,
		`"IsTruncated": true, "ResourceRecordSets": [{"Name": "a.example.com", "Type": "A", "ResourceRecords": [{"Value": "10.0.0.1"}]}]`)
	entry := must(l.ec2.DescribeVpcEndpoints(l.in(ireland), &ec2v1.DescribeVpcEndpointsRequest{})).GetVpcEndpoints()[0].GetDnsEntrys()[0]
	own := recordSet{Name: "own.example.com", Type: "A"}
	own.AliasTarget = &route53v1.AliasTarget{HostedZoneId: entry.HostedZoneId, DnsName: entry.DnsName}
	zones := route53v1.NewRoute53Client(l.conn)
	must(zones.ChangeResourceRecordSets(l.in(ireland), &route53v1.ChangeResourceRecordSetsRequest{
		Id:          "Z1",
		ChangeBatch: &route53v1.ChangeBatch{Changes: []*route53v1.Change{{Action: new("CREATE"), ResourceRecordSet: own.message()}}},
	}))
	wantParts(t, shown(zones.ListResourceRecordSets(l.in(ireland), &route53v1.ListResourceRecordSetsRequest{Id: "Z1"})),
		"ZREAL", "052.example.com", placeholder.Address)
}

func TestSharedVPC(t *testing.T) {
	const ofTeam = `"SecurityGroups": [{"VpcId": "vpc-0000000a", "GroupId": "sg-0000000b", "OwnerId": "444455556666"}]`
	team := Place{"444455556666", ireland.Region}
	subnet := &ec2v1.DescribeSubnetsRequest{SubnetIds: []string{"subnet-0000000a"}}
	l := loadNetwork(t, ofTeam)
	wantParts(t, shown(l.ec2.DescribeSubnets(l.in(team), subnet)), `"ownerId":"111122223333"`)
	wantParts(t, shown(l.ec2.DescribeSubnets(l.in(Place{"777788889999", team.Region}), subnet)), "does not exist")
	wantParts(t, reach.VPCARN(l.view(), team.key(0, "").Proto(), "vpc-0000000a"), ":111122223333:vpc/")
	group := &ec2v1.CreateSecurityGroupRequest{VpcId: new("vpc-0000000a"), GroupName: new("a"), GroupDescription: new("a")}
	wantParts(t, shown(l.ec2.CreateSecurityGroup(l.in(team), group)), team.Account)
	another := &ec2v1.CreateSubnetRequest{VpcId: group.VpcId, CidrBlock: new("10.40.9.0/24")}
	wantParts(t, shown(l.ec2.CreateSubnet(l.in(team), another)), "Only its owner")

	// The owner's export contains the team's groups too.
	l = loadNetwork(t, ofTeam, `"SecurityGroups": [{@, "GroupId": "sg-0000000d", "GroupName": "default"}]`)
	wantParts(t, shown(l.ec2.CreateSubnet(l.in(ireland), another)), `"cidrBlock":"10.40.9.0/24"`)
}

func TestGaps(t *testing.T) {
	const first = `{"VpcEndpoints": [], "NextToken": "x"}`
	for _, c := range []struct {
		files   []string
		ignored string
		want    int
	}{
		{files: []string{first}, want: 1},
		{files: []string{first, `{"VpcEndpoints": []}`}},
		{files: []string{`{"HostedZones": [], "Marker": "x", "IsTruncated": false}`}},
		{files: []string{`{"CertificateSummaryList": [], "NextToken": "x"}`}},
		{files: []string{`{"NetworkACLs": [{}]}`}, want: 1},
		{ignored: "NetworkAcls:\n- IsDefault: true", want: 1},
		{ignored: "Subnets of our team"},
	} {
		var files []*adminv1.ExistingFile
		for i, content := range c.files {
			files = append(files, NewFile(fmt.Sprint(i, ".json"), []byte(content)))
		}
		ignored := filepath.Join(t.TempDir(), "a.txt")
		if err := os.WriteFile(ignored, []byte(c.ignored), 0o600); err != nil {
			t.Fatal(err)
		}
		if gaps := must(Gaps(files, []string{ignored})); len(gaps) != c.want {
			t.Errorf("%+v: the gaps are %v", c, gaps)
		}
	}
}
