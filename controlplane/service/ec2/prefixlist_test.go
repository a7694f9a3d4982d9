package ec2

import (
	"fmt"
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func entries(cidrs ...string) []*ec2v1.AddPrefixListEntry {
	var all []*ec2v1.AddPrefixListEntry
	for _, c := range cidrs {
		all = append(all, &ec2v1.AddPrefixListEntry{Cidr: &c})
	}
	return all
}

func TestManagedPrefixLists(t *testing.T) {
	l := newLab(t)
	create := func(name, family string, limit int32, cidrs ...string) (*ec2v1.CreateManagedPrefixListResponse, error) {
		return l.CreateManagedPrefixList(l.Ctx(), &ec2v1.CreateManagedPrefixListRequest{
			PrefixListName: &name, AddressFamily: &family, MaxEntries: &limit, Entries: entries(cidrs...),
		})
	}
	for code, f := range map[string]func() (*ec2v1.CreateManagedPrefixListResponse, error){
		"InvalidParameterValue": func() (*ec2v1.CreateManagedPrefixListResponse, error) { return create("com.amazonaws.x", "IPv4", 1) },
		"PrefixListMaxEntriesExceeded": func() (*ec2v1.CreateManagedPrefixListResponse, error) {
			return create("a", "IPv4", 1, "10.0.0.0/8", "11.0.0.0/8")
		},
	} {
		_, err := f()
		servicetest.WantCode(t, err, code)
	}
	_, err := create("a", "IPv6", 1, "10.0.0.0/8")
	servicetest.WantCode(t, err, "InvalidParameterValue", "CIDR block 10.0.0.0/8 is malformed")

	made, err := create("office", "IPv4", 3, "10.2.0.5/16", "10.1.0.0/16")
	id := servicetest.Must(t, made, err).GetPrefixList().PrefixListId
	want := func(version int64, cidrs string) {
		t.Helper()
		lists, err := l.DescribeManagedPrefixLists(l.Ctx(), &ec2v1.DescribeManagedPrefixListsRequest{PrefixListIds: []string{*id}})
		if got := servicetest.Must(t, lists, err).GetPrefixLists()[0]; got.GetVersion() != version || !strings.HasSuffix(got.GetState(), "-complete") {
			t.Errorf("list %v, want version %d", got, version)
		}
		answer, err := l.GetManagedPrefixListEntries(l.Ctx(), &ec2v1.GetManagedPrefixListEntriesRequest{PrefixListId: id, TargetVersion: &version})
		var got []string
		for _, e := range servicetest.Must(t, answer, err).GetEntries() {
			got = append(got, e.GetCidr()+e.GetDescription())
		}
		if text := strings.Join(got, " "); text != cidrs {
			t.Errorf("entries %q, want %q", text, cidrs)
		}
	}
	want(1, "10.1.0.0/16 10.2.0.0/16")
	modify := func(r *ec2v1.ModifyManagedPrefixListRequest) error {
		r.PrefixListId = id
		_, err := l.ModifyManagedPrefixList(l.Ctx(), r)
		return err
	}
	remove := []*ec2v1.RemovePrefixListEntry{{Cidr: new("10.1.0.0/16")}}
	add := []*ec2v1.AddPrefixListEntry{{Cidr: new("10.3.0.0/16"), Description: new(" new")}}
	servicetest.WantCode(t, modify(&ec2v1.ModifyManagedPrefixListRequest{CurrentVersion: new(int64(7)), AddEntries: add}), "PrefixListVersionMismatch")
	servicetest.Must(t, 0, modify(&ec2v1.ModifyManagedPrefixListRequest{CurrentVersion: new(int64(1)), AddEntries: add, RemoveEntries: remove}))
	want(2, "10.2.0.0/16 10.3.0.0/16 new")
	servicetest.WantCode(t, modify(&ec2v1.ModifyManagedPrefixListRequest{AddEntries: add, MaxEntries: new(int32(9))}), "InvalidParameterValue")
	servicetest.WantCode(t, modify(&ec2v1.ModifyManagedPrefixListRequest{RemoveEntries: remove}), "InvalidParameterValue")
	servicetest.Must(t, 0, modify(&ec2v1.ModifyManagedPrefixListRequest{MaxEntries: new(int32(9)), PrefixListName: new("offices")}))
	want(2, "10.2.0.0/16 10.3.0.0/16 new")

	// A rule that uses the list counts as many rules as the list's maximum number of entries.
	group := l.group(l.VPC("10.1.0.0/16").GetVpcId(), "web")
	from := func(list string) *ec2v1.IpPermission {
		p := tcp(443, 443)
		p.PrefixListIds = []*ec2v1.PrefixListId{{PrefixListId: &list}}
		return p
	}
	_, err = l.allow(group, from(*id))
	servicetest.Must(t, 0, err)
	shown, err := l.DescribeSecurityGroups(l.Ctx(), &ec2v1.DescribeSecurityGroupsRequest{GroupIds: []string{group}})
	if p := servicetest.Must(t, shown, err).GetSecurityGroups()[0].GetIpPermissions()[0]; p.GetPrefixListIds()[0].GetPrefixListId() != *id {
		t.Errorf("permission %v", p)
	}
	for i := range maxRules - 9 {
		_, err := l.allow(group, cidrs(tcp(443, 443), fmt.Sprintf("10.9.%d.0/24", i)))
		servicetest.Must(t, 0, err)
	}
	_, err = l.allow(group, cidrs(tcp(443, 443), "10.8.0.0/16"))
	servicetest.WantCode(t, err, "RulesPerSecurityGroupLimitExceeded")
	_, err = l.allow(group, from("pl-00000000"))
	servicetest.WantCode(t, err, "InvalidPrefixListID.NotFound")
	drop := func() error {
		_, err := l.DeleteManagedPrefixList(l.Ctx(), &ec2v1.DeleteManagedPrefixListRequest{PrefixListId: id})
		return err
	}
	servicetest.WantCode(t, drop(), "DependencyViolation")
	servicetest.Must(t, 0, l.forbid(group, from(*id)))
	servicetest.Must(t, 0, drop())
	servicetest.WantCode(t, drop(), "InvalidPrefixListID.NotFound")
}

// The AWS-managed lists exist in every region and cannot be changed.
func TestServicePrefixLists(t *testing.T) {
	l := newLab(t)
	name := []*ec2v1.Filter{{Name: new("prefix-list-name"), Values: []string{"com.amazonaws.us-west-2.s3"}}}
	answer, err := l.DescribePrefixLists(l.Ctx(), &ec2v1.DescribePrefixListsRequest{Filters: name})
	lists := servicetest.Must(t, answer, err).GetPrefixLists()
	if len(lists) != 1 || len(lists[0].GetCidrs()) == 0 {
		t.Fatalf("prefix lists of S3: %v", lists)
	}
	_, err = l.ModifyManagedPrefixList(l.Ctx(), &ec2v1.ModifyManagedPrefixListRequest{PrefixListId: lists[0].PrefixListId, AddEntries: entries("10.0.0.0/8")})
	servicetest.WantCode(t, err, "UnauthorizedOperation")
	_, err = l.allow(l.group(l.VPC("10.1.0.0/16").GetVpcId(), "web"), &ec2v1.IpPermission{
		IpProtocol: new("-1"), PrefixListIds: []*ec2v1.PrefixListId{{PrefixListId: lists[0].PrefixListId}},
	})
	servicetest.Must(t, 0, err)
}
