package identity

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func managed(name, document string) *statev1.Record {
	return &statev1.Record{Key: NamedKey(statev1.Type_TYPE_MANAGED_POLICY, account, name).Proto(), Value: &statev1.Record_ManagedPolicy{ManagedPolicy: &statev1.ManagedPolicy{
		Name: name, Path: "/", DefaultVersion: 1, Versions: []*statev1.PolicyVersion{{Number: 1, Document: document}},
	}}}
}

func group(name string, p *statev1.Permissions) *statev1.Record {
	return &statev1.Record{Key: NamedKey(statev1.Type_TYPE_GROUP, account, name).Proto(), Value: &statev1.Record_Group{Group: &statev1.Group{Name: name, Path: "/", Permissions: p}}}
}

func inline(names ...string) (list []*statev1.InlinePolicy) {
	for _, name := range names {
		list = append(list, &statev1.InlinePolicy{Name: name, Document: name + "'s"})
	}
	return list
}

// A user has its own policies and its groups' policies, without duplicates. The sources indicate when the
// policies must be looked up again.
func TestPolicies(t *testing.T) {
	read, write, gone := PolicyARN(account, "/", "Read"), PolicyARN(account, "/", "Write"), PolicyARN(account, "/", "Gone")
	v := view(t, managed("Read", "read"), managed("Write", "write"),
		group("Devs", &statev1.Permissions{Inline: inline("own"), Attached: []string{read, write, gone}}), group("empty", nil))
	u := &statev1.User{Groups: []string{"Devs", "empty", "left"}, Permissions: &statev1.Permissions{Inline: inline("own"), Attached: []string{read}, Boundary: write}}
	key := func(t statev1.Type, name string) state.Key { return NamedKey(t, account, name) }
	want := Policies{
		Granting: []Policy{{"own", "own's"}, {read, "read"}, {"group/Devs/own", "own's"}, {write, "write"}},
		Boundary: &Policy{write, "write"},
		Sources: []state.Key{
			key(statev1.Type_TYPE_MANAGED_POLICY, "read"), key(statev1.Type_TYPE_GROUP, "devs"), key(statev1.Type_TYPE_MANAGED_POLICY, "write"),
			key(statev1.Type_TYPE_MANAGED_POLICY, "gone"), key(statev1.Type_TYPE_GROUP, "empty"), key(statev1.Type_TYPE_GROUP, "left"), key(statev1.Type_TYPE_MANAGED_POLICY, "write"),
		},
	}
	if diff := cmp.Diff(want, (&Holder{Account: account, User: u}).Policies(v)); diff != "" {
		t.Errorf("a user (-want +got)\n%s", diff)
	}
	want = Policies{Boundary: &Policy{gone, ""}, Sources: []state.Key{key(statev1.Type_TYPE_MANAGED_POLICY, "gone")}}
	if diff := cmp.Diff(want, (&Holder{Account: account, Role: &statev1.Role{Permissions: &statev1.Permissions{Boundary: gone}}}).Policies(v)); diff != "" {
		t.Errorf("a role (-want +got)\n%s", diff)
	}
	if got := Root(account).Policies(v); len(got.Granting)+len(got.Sources) > 0 || got.Boundary != nil {
		t.Errorf("the root user has %v", got)
	}
}

// Users may do what their groups allow, and may not do what their groups deny.
func TestGroupsAreAsked(t *testing.T) {
	document := func(effect, action string) *statev1.Permissions {
		return &statev1.Permissions{Inline: []*statev1.InlinePolicy{{Name: "p", Document: `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Action":"` + action + `","Resource":"*"}]}`}}}
	}
	v := view(t, group("a", document("Allow", "ec2:*")), group("b", document("Deny", "ec2:DeleteVpc")), group("c", document("Allow", "iam:*")))
	held, err := (&Holder{Account: account, User: &statev1.User{Groups: []string{"a", "b"}}}).Held(v, new(Compiler))
	if err != nil {
		t.Fatal(err)
	}
	for action, want := range map[string]policy.Effect{"ec2:CreateVpc": policy.Allow, "ec2:DeleteVpc": policy.ExplicitDeny, "iam:CreateUser": policy.Silent} {
		if got := held.Ask(&policy.Request{Action: action, Resource: []byte("*")}).Identity.Effect; got != want {
			t.Errorf("%s: %v, want %v", action, got, want)
		}
	}
}
