package auth

import (
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestBucketPolicy(t *testing.T) {
	const (
		rest         = `"Action":"s3:*","Resource":"arn:aws:s3:::b/*"`
		everyone     = `{"Effect":"Allow","Principal":"*",` + rest + `}`
		ownAccount   = `{"Effect":"Allow","Principal":{"AWS":"` + account + `"},` + rest + `}`
		anotherRole  = `{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::` + account + `:role/other"},` + rest + `}`
		denyAll      = `{"Effect":"Deny","Principal":"*",` + rest + `}`
		denyInsecure = `{"Effect":"Deny","Principal":"*",` + rest + `,"Condition":{"Bool":{"aws:SecureTransport":"false"}}}`
		denyPlain    = `{"Effect":"Deny","Principal":"*",` + rest + `,"Condition":{"Null":{"s3:x-amz-server-side-encryption":"true"}}}`
	)
	granted := statement("Allow", "s3:*", "*", "")
	unrelated := statement("Allow", "ec2:*", "*", "")
	for _, c := range []struct {
		name, owner, statements, identity string
		allowed                           bool
	}{
		{"a grant", account, everyone, unrelated, true},
		{"a grant that requires TLS", account, everyone + "," + denyInsecure, unrelated, true},
		{"a cancelled grant", account, everyone + "," + denyAll, unrelated, false},
		{"a grant to another role", account, anotherRole, unrelated, false},
		{"a grant that leaves the decision to the account", account, ownAccount, unrelated, false},
		{"a grant against the caller's own Deny", account, everyone, statement("Deny", "s3:*", "*", ""), false},
		{"a grant by another account", "444455556666", everyone, unrelated, false},
		{"a Deny against the caller's own grant", account, denyAll, granted, false},
		{"a Deny that requires TLS", account, denyInsecure, granted, true},
		{"a Deny with a key that Postern does not set", account, denyPlain, granted, true},
		{"that Deny beside another", account, denyPlain + "," + denyAll, granted, false},
		{"an invalid policy", account, "{", unrelated, false},
	} {
		w := newWorld(t)
		settings := map[string]string{"BucketPolicy": `{"Version":"2012-10-17","Statement":[` + c.statements + `]}`}
		w.put(state.NewRecord(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: "b"}, &s3v1.Bucket{Name: "b", Account: c.owner, Settings: settings}))
		refusal := w.refusal(&s3v1.PutObjectRequest{Bucket: "b", Key: "k"}, c.identity)
		if (refusal == "") != c.allowed {
			t.Errorf("%s: the refusal is %q, want allowed = %t", c.name, refusal, c.allowed)
		}
	}
}
