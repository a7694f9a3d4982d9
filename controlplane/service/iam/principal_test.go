package iam

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestOnlyThePrincipalIsReplaced(t *testing.T) {
	const role = "arn:aws:iam::123456789012:role/team/reader"
	for before, want := range map[string]string{
		`{"Principal" : {"AWS" : "$"}, "Resource": "$"}`:                           `{"Principal" : {"AWS" : "AROA1"}, "Resource": "$"}`,
		`{"Statement":[{"NotPrincipal":{"AWS":["$2", "$","$"]}}]}`:                 `{"Statement":[{"NotPrincipal":{"AWS":["$2", "AROA1","AROA1"]}}]}`,
		`{"Condition":{"ArnEquals":{"aws:PrincipalArn":"$"}}}`:                     `{"Condition":{"ArnEquals":{"aws:PrincipalArn":"$"}}}`,
		`{"Principal":{"AWS":"arn:aws-cn:iam::123456789012:role/team/reader"}}`:    `{"Principal":{"AWS":"AROA1"}}`,
		`{"Principal":{"AWS":"arn:aws:sts::123456789012:assumed-role/reader/s"}}`:  `{"Principal":{"AWS":"AROA1"}}`,
		`{"Principal":{"AWS":"arn:aws:sts::123456789012:assumed-role/reader2/s"}}`: `{"Principal":{"AWS":"arn:aws:sts::123456789012:assumed-role/reader2/s"}}`,
		`reader, but no JSON`: `reader, but no JSON`,
	} {
		fill := strings.NewReplacer("$", role).Replace
		if got := withPrincipal(fill(before), role, "AROA1"); got != fill(want) {
			t.Errorf("%s became %s, want %s", before, got, want)
		}
	}
}

func TestEveryKindOfPolicyLosesADeletedPrincipal(t *testing.T) {
	const user = "arn:aws:iam::123456789012:user/clerk"
	text := `{"Principal":{"AWS":"` + user + `"}}`
	values := map[statev1.Type]proto.Message{
		statev1.Type_TYPE_ROLE:         &statev1.Role{TrustPolicy: text},
		statev1.Type_TYPE_REST_API:     &apigatewayv1.RestApi{Policy: &text},
		statev1.Type_TYPE_DEPLOYMENT:   &statev1.Deployment{RestApi: &apigatewayv1.RestApi{Policy: &text}},
		statev1.Type_TYPE_DOMAIN_NAME:  &statev1.DomainName{Domain: &apigatewayv1.DomainName{Policy: &text}},
		statev1.Type_TYPE_VPC_ENDPOINT: &statev1.VpcEndpoint{Policy: text},
		statev1.Type_TYPE_BUCKET:       &s3v1.Bucket{Settings: map[string]string{"BucketPolicy": text}},
		statev1.Type_TYPE_FUNCTION:     &statev1.Function{Permissions: []*statev1.Permission{{Statement: text}}},
	}
	stored := &statev1.Txn{}
	for kind, value := range values {
		stored.Puts = append(stored.Puts, state.NewRecord(state.Key{Type: kind, Account: "444455556666", ID: "a"}, value))
	}
	own := state.NewRecord(state.Key{Type: statev1.Type_TYPE_ROLE, ID: "own"}, &statev1.Role{TrustPolicy: text})
	unrelated := state.NewRecord(state.Key{Type: statev1.Type_TYPE_ROLE, ID: "b"}, &statev1.Role{TrustPolicy: `{"Principal":{"AWS":""}}.`})
	permissions := []*statev1.Permission{{Statement: text}, {Statement: "{}"}}
	stored.Puts = append(stored.Puts, own, unrelated)
	stored.Puts = append(stored.Puts, state.NewRecord(state.Key{Type: statev1.Type_TYPE_FUNCTION, ID: "b"}, &statev1.Function{Permissions: permissions}))
	store := state.New()
	store.Apply(1, []*statev1.Txn{stored})
	txn := &statev1.Txn{}
	// A group has no ARN as a principal.
	replacePrincipal(store.View(), txn, nil, "", "AGPA1")
	replacePrincipal(store.View(), txn, store.View().Get(state.KeyOf(own.GetKey())), user, "AIDA1")
	if want := len(values) + 1; len(txn.GetPuts()) != want || len(txn.GetGuards()) != want || strings.Contains(txn.String(), "clerk") {
		t.Errorf("got %v, want %d records without the user's name", txn, want)
	}
}
