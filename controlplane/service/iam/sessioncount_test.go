package iam

import (
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

// A principal that has started too many sessions must wait until one of them expires. Other principals are
// unaffected.
func TestSessionsAreBounded(t *testing.T) {
	i := newTestIAM(t)
	alice, bob := i.with(i.user(home, "alice", allowAll)), i.with(i.user(home, "bob", allowAll))
	role := i.role(home, "r", trustHome)
	i.must(i.PutRolePolicy(i.root(home), &iamv1.PutRolePolicyRequest{RoleName: new("r"), PolicyName: new("p"), PolicyDocument: new(allowAll)}))
	assume := &stsv1.AssumeRoleRequest{RoleArn: &role, RoleSessionName: new("s1"), DurationSeconds: new(int32(900))}
	var last string
	for range maxLive / 2 {
		i.must(i.sts.GetSessionToken(alice, &stsv1.GetSessionTokenRequest{}))
		last = must2(i.sts.AssumeRole(alice, assume))(t).GetCredentials().GetAccessKeyId()
	}
	refused(t, second(i.sts.GetSessionToken(alice, &stsv1.GetSessionTokenRequest{})), "Throttling: Rate exceeded")
	refused(t, second(i.sts.AssumeRole(alice, assume)), "Throttling: Rate exceeded")
	i.must(i.sts.AssumeRole(bob, assume))
	i.must(i.sts.AssumeRole(i.with(last), assume)) // counts for the role, not for the user

	i.now = i.now.Add(15 * time.Minute)
	i.must(i.sts.GetSessionToken(alice, &stsv1.GetSessionTokenRequest{}))
	live := func(name string) int {
		u, _ := identity.User(i.cluster.Store.View(), home, name)
		return len(i.cluster.Store.View().Get(identity.SessionCountKey(u.GetId())).GetSessionCount().GetEnds())
	}
	if got := live("alice"); got != maxLive/2+1 {
		t.Errorf("%d live sessions are counted", got)
	}
}

// A count is deleted with the last session that it includes.
func TestCountsLeave(t *testing.T) {
	i := newTestIAM(t)
	alice, bob := i.with(i.user(home, "alice", "")), i.with(i.user(home, "bob", ""))
	begin := &stsv1.GetSessionTokenRequest{DurationSeconds: new(int32(900))}
	counts := func() (n int) {
		for range i.cluster.Store.View().All(statev1.Type_TYPE_SESSION_COUNT) {
			n++
		}
		return n
	}
	i.must(i.sts.GetSessionToken(alice, begin))
	i.must(i.sts.GetSessionToken(alice, begin))
	i.must(i.sts.GetSessionToken(bob, begin))
	for _, step := range []struct {
		after time.Duration
		want  int
	}{{15 * time.Minute, 2}, {sessionKept, 1}, {15*time.Minute + sessionKept, 1}} {
		i.now = i.now.Add(step.after)
		i.must(i.sts.GetSessionToken(bob, begin))
		if err := ClearSessions(t.Context(), service.Config{Cluster: i.cluster, Now: func() time.Time { return i.now }}); err != nil {
			t.Fatal(err)
		}
		if got := counts(); got != step.want {
			t.Errorf("%v later there are %d counts, want %d", step.after, got, step.want)
		}
	}
}
