package iam

import (
	"encoding/base32"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service/iam/totp"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

// phone computes the codes of an MFA device, using its own clock.
type phone struct {
	i      *testIAM
	serial *string
	seed   []byte
	ahead  time.Duration
}

// code returns the code that is steps away from the current one.
func (p *phone) code(steps int) *string {
	return new(totp.Code(p.seed, totp.Step(p.i.now.Add(p.ahead))+int64(steps)))
}

func (i *testIAM) phone(name string) *phone {
	i.Helper()
	made := must2(i.CreateVirtualMFADevice(i.root(home), &iamv1.CreateVirtualMFADeviceRequest{VirtualMfaDeviceName: &name}))(i.T).GetVirtualMfaDevice()
	seed, err := base32.StdEncoding.DecodeString(string(made.GetBase32StringSeed()))
	if err != nil || len(seed) != 40 {
		i.Fatalf("seed %q: %v", made.GetBase32StringSeed(), err)
	}
	return &phone{i: i, serial: made.SerialNumber, seed: seed}
}

func (p *phone) enable(user string, first, second *string) error {
	_, err := p.i.EnableMFADevice(p.i.root(home), &iamv1.EnableMFADeviceRequest{UserName: &user, SerialNumber: p.serial, AuthenticationCode1: first, AuthenticationCode2: second})
	return err
}

func (i *testIAM) devices(status string) (serials []string) {
	i.Helper()
	for _, d := range must2(i.ListVirtualMFADevices(i.root(home), &iamv1.ListVirtualMFADevicesRequest{AssignmentStatus: &status}))(i.T).GetVirtualMfaDevices() {
		if d.Base32StringSeed != nil || (d.User != nil) != (d.EnableDate != nil) {
			i.Errorf("listed as %v", d)
		}
		serials = append(serials, d.GetSerialNumber()+" "+d.GetUser().GetUserName())
	}
	return serials
}

func TestMFADevices(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	alice := i.user(home, "alice", "")
	i.user(home, "bob", "")
	one, two := i.phone("one"), i.phone("two")
	if *one.serial != "arn:aws:iam::111122223333:mfa/one" {
		t.Errorf("serial number %s", *one.serial)
	}
	_, err := i.CreateVirtualMFADevice(ctx, &iamv1.CreateVirtualMFADeviceRequest{VirtualMfaDeviceName: new("one")})
	refused(t, err, "EntityAlreadyExists: MFADevice entity at the same path and name already exists.")
	refused(t, one.enable("alice", one.code(-1), one.code(1)), "InvalidAuthenticationCode: Authentication code for device is not valid.")
	refused(t, one.enable("alice", two.code(-1), two.code(0)), "InvalidAuthenticationCode: Authentication code for device is not valid.")
	if err := one.enable("alice", one.code(-2), one.code(-1)); err != nil {
		t.Fatal(err)
	}
	refused(t, one.enable("bob", one.code(0), one.code(1)), "EntityAlreadyExists: MFA Device is already in use.")
	if got := i.devices("Any"); !slices.Equal(got, []string{*one.serial + " alice", *two.serial + " "}) {
		t.Errorf("devices %q", got)
	}
	if assigned, rest := i.devices("Assigned"), i.devices("Unassigned"); !slices.Equal(assigned, []string{*one.serial + " alice"}) || !slices.Equal(rest, []string{*two.serial + " "}) {
		t.Errorf("assigned %q, unassigned %q", assigned, rest)
	}
	// Without a user name the device is the caller's, also after the user was
	// renamed.
	i.must(i.UpdateUser(ctx, &iamv1.UpdateUserRequest{UserName: new("alice"), NewUserName: new("amy")}))
	if got := must2(i.ListMFADevices(i.with(alice), &iamv1.ListMFADevicesRequest{}))(t).GetMfaDevices(); len(got) != 1 || got[0].GetUserName() != "amy" || got[0].GetSerialNumber() != *one.serial {
		t.Errorf("amy has %v", got)
	}
	if got := must2(i.ListMFADevices(ctx, &iamv1.ListMFADevicesRequest{}))(t).GetMfaDevices(); len(got) != 0 {
		t.Errorf("the root user has %v", got)
	}

	_, err = i.DeleteVirtualMFADevice(ctx, &iamv1.DeleteVirtualMFADeviceRequest{SerialNumber: one.serial})
	refused(t, err, "DeleteConflict: MFA VirtualDevice in use. Must deactivate first.")
	i.must(i.DeleteAccessKey(ctx, &iamv1.DeleteAccessKeyRequest{UserName: new("amy"), AccessKeyId: &alice}))
	_, err = i.DeleteUser(ctx, &iamv1.DeleteUserRequest{UserName: new("amy")})
	refused(t, err, "DeleteConflict: Cannot delete entity, must delete MFA device first.")
	for _, user := range []*string{new("bob"), nil} {
		_, err = i.DeactivateMFADevice(ctx, &iamv1.DeactivateMFADeviceRequest{UserName: user, SerialNumber: one.serial})
		refused(t, err, "NoSuchEntity: MFA Device with serial number "+*one.serial)
	}
	i.must(i.DeactivateMFADevice(ctx, &iamv1.DeactivateMFADeviceRequest{UserName: new("amy"), SerialNumber: one.serial}))
	i.must(i.DeleteVirtualMFADevice(ctx, &iamv1.DeleteVirtualMFADeviceRequest{SerialNumber: one.serial}))
	i.must(i.DeleteUser(ctx, &iamv1.DeleteUserRequest{UserName: new("amy")}))
	_, err = i.DeleteVirtualMFADevice(ctx, &iamv1.DeleteVirtualMFADeviceRequest{SerialNumber: one.serial})
	refused(t, err, "NoSuchEntity: MFA Device with serial number "+*one.serial+" does not exist.")
	_, err = i.DeleteVirtualMFADevice(i.root(other), &iamv1.DeleteVirtualMFADeviceRequest{SerialNumber: two.serial})
	refused(t, err, "NoSuchEntity: does not exist")

	for n := range maxDevices {
		p := i.phone(fmt.Sprint("n", n))
		if err := p.enable("bob", p.code(-1), p.code(0)); err != nil {
			t.Fatal(err)
		}
	}
	refused(t, two.enable("bob", two.code(-1), two.code(0)), "LimitExceeded: Cannot exceed quota for MFADevicesPerUser: 8")
}

// A user is not deleted if a device is assigned to the user during the deletion.
func TestDeviceForDeletedUser(t *testing.T) {
	i := newTestIAM(t)
	i.must(i.CreateUser(i.root(home), &iamv1.CreateUserRequest{UserName: new("alice")}))
	p := i.phone("one")
	rival := *i
	rival.IAMServer = New(i.config())
	p.i = &rival
	i.cluster.Before = func() {
		i.cluster.Before = nil
		if err := p.enable("alice", p.code(-1), p.code(0)); err != nil {
			t.Error(err)
		}
	}
	_, err := i.DeleteUser(i.root(home), &iamv1.DeleteUserRequest{UserName: new("alice")})
	refused(t, err, "DeleteConflict: must delete MFA device first")
}

const wrongCode = "AccessDenied: MultiFactorAuthentication failed with invalid MFA one time pass code. "

// A code is valid once, during its time step and one step before and after. Time steps follow the device's
// clock, as synchronized by two codes.
func TestCodesOfADevice(t *testing.T) {
	i := newTestIAM(t)
	alice, bob := i.user(home, "alice", ""), i.user(home, "bob", "")
	p := i.phone("one")
	if err := p.enable("alice", p.code(-2), p.code(-1)); err != nil {
		t.Fatal(err)
	}
	show := func(key string, serial, code *string) error {
		_, err := i.sts.GetSessionToken(i.with(key), &stsv1.GetSessionTokenRequest{SerialNumber: serial, TokenCode: code})
		return err
	}
	// This code was already used to enable the device.
	refused(t, show(alice, p.serial, p.code(-1)), wrongCode)
	refused(t, show(alice, p.serial, p.code(2)), wrongCode)
	if err := show(alice, p.serial, p.code(0)); err != nil {
		t.Error(err)
	}
	refused(t, show(alice, p.serial, p.code(0)), wrongCode)
	if err := show(alice, p.serial, p.code(1)); err != nil {
		t.Error(err)
	}
	// This code is older than a code that was already used.
	refused(t, show(alice, p.serial, p.code(0)), wrongCode)
	i.now = i.now.Add(time.Minute)
	if err := show(alice, p.serial, p.code(0)); err != nil {
		t.Error(err)
	}
	const notHis = "AccessDenied: MultiFactorAuthentication failed, unable to validate MFA code.  Please verify your MFA serial number is valid and associated with this user."
	refused(t, show(bob, p.serial, p.code(1)), notHis)
	refused(t, show(alice, new(*p.serial+"x"), p.code(1)), notHis)
	const half = "AccessDenied: MultiFactorAuthentication failed, must provide both MFA serial number and one time pass code."
	refused(t, show(alice, p.serial, nil), half)
	refused(t, show(alice, nil, p.code(1)), half)

	// Two codes synchronize a clock that is five minutes fast, and it stays
	// synchronized.
	i.now = i.now.Add(time.Hour)
	p.ahead = 5 * time.Minute
	refused(t, show(alice, p.serial, p.code(0)), wrongCode)
	resync := &iamv1.ResyncMFADeviceRequest{UserName: new("alice"), SerialNumber: p.serial, AuthenticationCode1: p.code(-1), AuthenticationCode2: p.code(0)}
	i.must(i.ResyncMFADevice(i.root(home), resync))
	_, err := i.ResyncMFADevice(i.root(home), resync)
	refused(t, err, "InvalidAuthenticationCode: not valid")
	i.now = i.now.Add(time.Hour)
	if err := show(alice, p.serial, p.code(0)); err != nil {
		t.Error(err)
	}
}

// Codes cannot be found by brute force.
func TestGuessesAreFew(t *testing.T) {
	i := newTestIAM(t)
	alice := i.user(home, "alice", "")
	p := i.phone("one")
	if err := p.enable("alice", p.code(-2), p.code(-1)); err != nil {
		t.Fatal(err)
	}
	show := func(code *string) error {
		_, err := i.sts.GetSessionToken(i.with(alice), &stsv1.GetSessionTokenRequest{SerialNumber: p.serial, TokenCode: code})
		return err
	}
	for range guessesAtOnce {
		refused(t, show(p.code(5)), wrongCode)
	}
	refused(t, show(p.code(0)), "Throttling: Rate exceeded")
	i.now = i.now.Add(guessAgain)
	if err := show(p.code(0)); err != nil {
		t.Error(err)
	}
}

// MFA is recorded in user credentials that were obtained with it, and in the request that assumes a role
// with it, but not in the role's credentials.
func TestMultiFactorAuthIsRemembered(t *testing.T) {
	i := newTestIAM(t)
	alice := i.user(home, "alice", "")
	p := i.phone("one")
	if err := p.enable("alice", p.code(-2), p.code(-1)); err != nil {
		t.Fatal(err)
	}
	with := trust("arn:aws:iam::111122223333:user/alice", "sts:AssumeRole", `,"Condition":{"Bool":{"aws:MultiFactorAuthPresent":"true"},"NumericLessThan":{"aws:MultiFactorAuthAge":"60"}}`)
	role := i.role(home, "r", with)
	assume := func(key string, code *string) (string, error) {
		req := &stsv1.AssumeRoleRequest{RoleArn: &role, RoleSessionName: new("s1"), TokenCode: code}
		if code != nil {
			req.SerialNumber = p.serial
		}
		answer, err := i.sts.AssumeRole(i.with(key), req)
		return answer.GetCredentials().GetAccessKeyId(), err
	}
	_, err := assume(alice, nil)
	refused(t, err, "AccessDenied: is not authorized to perform: sts:AssumeRole")
	_, err = assume(alice, p.code(-1))
	refused(t, err, wrongCode)
	id, err := assume(alice, p.code(0))
	if err != nil {
		t.Fatal(err)
	}
	if h, _ := identity.Find(i.cluster.Store.View(), id, i.now); h.Session.GetMfaAt() != 0 {
		t.Errorf("the role's session has a second factor: %v", h.Session)
	}
	token := must2(i.sts.GetSessionToken(i.with(alice), &stsv1.GetSessionTokenRequest{SerialNumber: p.serial, TokenCode: p.code(1)}))(t).GetCredentials().GetAccessKeyId()
	if _, err := assume(token, nil); err != nil {
		t.Error(err)
	}
	i.now = i.now.Add(time.Minute)
	_, err = assume(token, nil) // too long ago
	refused(t, err, "AccessDenied: is not authorized to perform: sts:AssumeRole")
}

// No record contains a seed in the clear, and a seed can be unsealed only for its own device.
func TestSeedsAreSealed(t *testing.T) {
	i := newTestIAM(t)
	p := i.phone("one")
	seed := base32.StdEncoding.EncodeToString(p.seed)
	for r := range i.cluster.Store.View().Records() {
		if strings.Contains(fmt.Sprint(r), seed) {
			t.Errorf("the seed is in %v", r.GetKey())
		}
	}
	d, _ := identity.MFADevice(i.cluster.Store.View(), *p.serial)
	if got, err := identity.OpenSeed(i.keyring, *p.serial, d.GetSeed()); err != nil || got != seed {
		t.Errorf("opened: %q, %v", got, err)
	}
	if _, err := identity.OpenSeed(i.keyring, *p.serial+"x", d.GetSeed()); err == nil {
		t.Error("it opens as another device's")
	}
}

// Valid codes do not count as guesses. Codes that are checked concurrently count as one guess each.
func TestGuesses(t *testing.T) {
	var g guesses
	now := time.Unix(1_700_000_000, 0)
	for range 3 * guessesAtOnce {
		g.one("a", now).CancelAt(now)
	}
	for i := range guessesAtOnce {
		if g.one("a", now) == nil {
			t.Fatalf("guess %d is refused", i)
		}
	}
	if g.one("a", now) != nil || g.one("a", now.Add(guessAgain-time.Second)) != nil {
		t.Error("there are more guesses than allowed")
	}
	if g.one("b", now) == nil || g.one("a", now.Add(guessAgain)) == nil {
		t.Error("another device, or another one later, is refused")
	}
}

// TestMFADeviceTags covers the calls that Terraform makes for a device, and the tags of devices.
func TestMFADeviceTags(t *testing.T) {
	i := newTestIAM(t)
	ctx := i.root(home)
	serial := must2(i.CreateVirtualMFADevice(ctx, &iamv1.CreateVirtualMFADeviceRequest{
		VirtualMfaDeviceName: new("phone"), Tags: []*iamv1.Tag{{Key: new("Team"), Value: new("a")}},
	}))(t).GetVirtualMfaDevice().GetSerialNumber()
	i.must(i.TagMFADevice(ctx, &iamv1.TagMFADeviceRequest{SerialNumber: &serial, Tags: []*iamv1.Tag{{Key: new("team"), Value: new("b")}, {Key: new("env"), Value: new("test")}}}))
	i.must(i.UntagMFADevice(ctx, &iamv1.UntagMFADeviceRequest{SerialNumber: &serial, TagKeys: []string{"ENV"}}))
	tags := must2(i.ListMFADeviceTags(ctx, &iamv1.ListMFADeviceTagsRequest{SerialNumber: &serial}))(t).GetTags()
	if len(tags) != 1 || tags[0].GetKey() != "team" || tags[0].GetValue() != "b" {
		t.Errorf("tags %v", tags)
	}
	refused(t, second(i.GetMFADevice(ctx, &iamv1.GetMFADeviceRequest{SerialNumber: &serial})), "NoSuchEntity: ") // not assigned yet
	refused(t, second(i.ListMFADeviceTags(i.root(other), &iamv1.ListMFADeviceTagsRequest{SerialNumber: &serial})), "NoSuchEntity: ")
}
