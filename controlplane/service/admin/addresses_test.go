package admin

import (
	"strings"
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// TestAddressesAsTheyAre checks that clients on a real network keep their addresses, and that such a VPC
// cannot be placed on a single machine.
func TestAddressesAsTheyAre(t *testing.T) {
	l := newLab(t)
	set := func(to string) error {
		_, err := l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Addresses: &to}})
		return err
	}
	before := l.VPC("10.7.0.0/16")
	if err := set("as-is"); err != nil {
		t.Fatal(err)
	}
	l.Subnet(before.GetVpcId(), "10.7.1.0/24", "us-west-2a")
	client := ok(l.EnsureClient(l.Ctx(), &adminv1.EnsureClientRequest{Vpc: before.GetVpcId()}))
	if client.GetBindAddress() != client.GetAddress() || client.GetResolver() != "10.7.0.2" {
		t.Errorf("client %v", client)
	}
	if err := set("loopback"); err != nil {
		t.Errorf("back, with a VPC that has a range on this machine: %v", err)
	}
	if err := set("as-is"); err != nil {
		t.Fatal(err)
	}
	vpc := l.VPC("10.20.0.0/16")
	if err := set("loopback"); err == nil || !strings.Contains(err.Error(), vpc.GetVpcId()) {
		t.Errorf("with %s: %v", vpc.GetVpcId(), err)
	}
}
