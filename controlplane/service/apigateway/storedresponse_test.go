package apigateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/iam"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// attempts sends the same call several times.
type attempts struct {
	t       *testing.T
	cluster *servicetest.Cluster
	cfg     service.Config
	now     time.Time
	api     apigatewayv1.ApiGatewayServer
	iam     iamv1.IAMServer
}

func newAttempts(t *testing.T) *attempts {
	a := &attempts{t: t, cluster: servicetest.NewCluster(), now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	a.cfg = service.Config{Cluster: a.cluster, Now: func() time.Time { return a.now }, Keyring: servicetest.Keyring(t)}.WithDefaults()
	a.api, a.iam = New(a.cfg), iam.New(a.cfg)
	return a
}

// try makes one attempt of the call with an invocation id.
func try[Q, R proto.Message](a *attempts, id string, do func(context.Context, Q) (R, error), req Q, metadata ...string) (R, *servicetest.Headers, error) {
	ctx, headers := servicetest.WithHeaders(a.as(append(metadata, "x-postern-invocation", id)...))
	headers.Called = fmt.Sprintf("/test/%T", req)
	answer, err := do(ctx, req)
	return answer, headers, err
}

// as returns the context of a call with more metadata.
func (a *attempts) as(more ...string) context.Context {
	return metadata.NewIncomingContext(a.t.Context(), metadata.Pairs(append(more, "x-postern-account", "111111111111", "x-postern-region", "us-west-2")...))
}

func (a *attempts) count(t statev1.Type, prefix string) (n int) {
	for r := range a.cluster.Store.View().All(t) {
		if strings.HasPrefix(r.GetKey().GetId(), prefix) {
			n++
		}
	}
	return n
}

func (a *attempts) clear() {
	a.t.Helper()
	if err := service.DeleteExpiredResponses(a.t.Context(), a.cfg); err != nil {
		a.t.Fatal(err)
	}
}

func TestRepeatedCreateTakesEffectOnce(t *testing.T) {
	a := newAttempts(t)
	req := &apigatewayv1.CreateRestApiRequest{
		Name: new("once"), Policy: new(servicetest.OpenToAll),
		EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{"PRIVATE"}}},
	}
	first, was, err := try(a, "1", a.api.CreateRestApi, req)
	servicetest.Must(t, first, err)
	a.now = a.now.Add(time.Hour) // the leader's clock jumps
	again, is, err := try(a, "1", a.api.CreateRestApi, req)
	if diff := servicetest.Diff(first, servicetest.Must(t, again, err)); diff != "" {
		t.Errorf("the repetition got another answer (-first +again):\n%s", diff)
	}
	for _, name := range []string{"x-postern-version", "x-postern-warning"} {
		if len(was.Get(name)) == 0 || fmt.Sprint(was.Get(name)) != fmt.Sprint(is.Get(name)) {
			t.Errorf("%s: %q, then %q", name, was.Get(name), is.Get(name))
		}
	}
	if n := a.count(statev1.Type_TYPE_REST_API, ""); n != 1 {
		t.Errorf("%d APIs", n)
	}
	// The stored response does not apply to another call, another request or another caller.
	other := proto.CloneOf(req)
	other.Name = new("twice")
	for id, req := range map[string]*apigatewayv1.CreateRestApiRequest{"2": req, "1": other} {
		if next, _, err := try(a, id, a.api.CreateRestApi, req); servicetest.Must(t, next, err).GetId() == first.GetId() {
			t.Errorf("call %s of %s got the answer of another", id, req.GetName())
		}
	}
}

func TestAttemptsAtTheSameTime(t *testing.T) {
	a := newAttempts(t)
	ids := make([]string, 8)
	var group sync.WaitGroup
	for i := range ids {
		group.Go(func() {
			made, _, err := try(a, "1", a.api.CreateRestApi, &apigatewayv1.CreateRestApiRequest{Name: new("once")})
			if err != nil {
				t.Error(err)
			}
			ids[i] = made.GetId()
		})
	}
	group.Wait()
	for _, id := range ids {
		if id != ids[0] || id == "" {
			t.Fatalf("one call, answers %v", ids)
		}
	}
	if n := a.count(statev1.Type_TYPE_REST_API, ""); n != 1 || a.cfg.Queues() != 0 {
		t.Errorf("%d APIs, %d queues left", n, a.cfg.Queues())
	}
}

// A repeated delete finds nothing to delete, but still succeeds.
func TestRepeatedDelete(t *testing.T) {
	a := newAttempts(t)
	made, _, err := try(a, "1", a.api.CreateRestApi, &apigatewayv1.CreateRestApiRequest{Name: new("gone")})
	req := &apigatewayv1.DeleteRestApiRequest{RestApiId: servicetest.Must(t, made, err).GetId()}
	for range 3 {
		if _, _, err := try(a, "2", a.api.DeleteRestApi, req); err != nil {
			t.Error(err)
		}
	}
	if _, _, err := try(a, "3", a.api.DeleteRestApi, req); err == nil {
		t.Error("another call deleted the API again")
	}
}

func TestKeptAnswersAreSealed(t *testing.T) {
	a := newAttempts(t)
	user, _, err := try(a, "1", a.iam.CreateUser, &iamv1.CreateUserRequest{UserName: new("ada")})
	servicetest.Must(t, user, err)
	req := &iamv1.CreateAccessKeyRequest{UserName: new("ada")}
	key, _, err := try(a, "2", a.iam.CreateAccessKey, req)
	secret := servicetest.Must(t, key, err).GetAccessKey().GetSecretAccessKey()
	for r := range a.cluster.Store.View().List(statev1.Type_TYPE_TOKEN, "", "", "call/") {
		encoded, err := proto.Marshal(r)
		if err != nil || bytes.Contains(encoded, []byte(secret)) || bytes.Contains(encoded, []byte("ada")) {
			t.Errorf("%v: the record shows the answer (%v)", r.GetKey(), err)
		}
	}
	if again, _, err := try(a, "2", a.iam.CreateAccessKey, req); servicetest.Must(t, again, err).GetAccessKey().GetSecretAccessKey() != secret {
		t.Error("the repetition got another secret")
	}
}

// Stored responses are deleted by later writes, or by the leader if there are no writes.
func TestKeptAnswersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAttempts(t)
		const writes = 300
		for i := range writes {
			if _, _, err := try(a, fmt.Sprint(i), a.api.CreateRestApi, &apigatewayv1.CreateRestApiRequest{Name: new("n")}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		life := int(service.ResponseTTL / (10 * time.Second))
		if n := a.count(statev1.Type_TYPE_TOKEN, "call/"); n < life || n > life+1 {
			t.Errorf("%d answers are kept after %d writes, %d of them young enough", n, writes, life)
		}
		time.Sleep(service.ResponseTTL)
		a.clear()
		if n := a.count(statev1.Type_TYPE_TOKEN, "call/"); n != 0 {
			t.Errorf("%d answers outlived their time", n)
		}
	})
}

// A new leader, or a leader whose clock has jumped, does not delete stored responses early.
func TestKeptAnswersAndClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAttempts(t)
		create := func(id, token string) string {
			t.Helper()
			made, _, err := try(a, id, a.api.CreateRestApi, &apigatewayv1.CreateRestApiRequest{Name: new("once")}, "idempotency_key", token)
			return servicetest.Must(t, made, err).GetId()
		}
		byInvocation, byToken := create("1", ""), create("2", "t")
		same := func(when string) {
			t.Helper()
			if create("1", "") != byInvocation || create("3", "t") != byToken {
				t.Errorf("%s, a repeated create took effect again", when)
			}
		}
		right := a.now
		for _, jump := range []time.Duration{time.Hour, 30 * 24 * time.Hour, -time.Hour} {
			a.now = right.Add(jump)
			a.clear()
			same(fmt.Sprint("after a jump by ", jump))
		}
		a.now = right
		time.Sleep(service.ResponseTTL - time.Minute)
		a.cfg = service.Config{Cluster: a.cluster, Now: a.cfg.Now, Keyring: a.cfg.Keyring}.WithDefaults()
		a.clear()
		time.Sleep(service.ResponseTTL - time.Minute)
		a.clear()
		same("at a new leader")

		a.now = right.Add(25 * time.Hour)
		a.clear()
		time.Sleep(time.Hour)
		a.clear()
		if n := a.count(statev1.Type_TYPE_TOKEN, ""); n != 0 {
			t.Errorf("%d answers are left after a day", n)
		}
	})
}

// A write may be repeated at a leader of another release, which must find the response under the same key.
func TestResponseKeyIsStable(t *testing.T) {
	a := newAttempts(t)
	req := &apigatewayv1.CreateRestApiRequest{Name: new("once")}
	if _, _, err := try(a, "id", a.api.CreateRestApi, req, "x-postern-principal", "arn"); err != nil {
		t.Fatal(err)
	}
	const call = "12:111111111111" + "9:us-west-2" + "3:arn" + "40:/test/*apigatewayv1.CreateRestApiRequest" + "2:id"
	hashed, err := proto.MarshalOptions{}.MarshalAppend([]byte(call), req)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(hashed)
	if id := fmt.Sprintf("call/%x", sum[:16]); a.count(statev1.Type_TYPE_TOKEN, id) != 1 {
		t.Errorf("no response is stored as %s", id)
	}
}
