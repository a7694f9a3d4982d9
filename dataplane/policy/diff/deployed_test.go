package diff

import (
	"encoding/json"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

func TestDeployedAPI(t *testing.T) {
	const (
		short  = "execute-api:/*"
		orders = "arn:aws:execute-api:eu-west-1:111122223333:k3v9x0q2ab/"
		users  = "arn:aws:execute-api:eu-west-1:111122223333:zz11zz22zz/"
	)
	allowing := func(owner string, resources ...string) Owned {
		list, err := json.Marshal(resources)
		if err != nil {
			t.Fatal(err)
		}
		doc, err := policy.ParseGeneral([]byte(`{"Version": "2012-10-17", "Statement": [
			{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": ` + string(list) + `}]}`))
		if err != nil {
			t.Fatal(err)
		}
		return Owned{Document: doc, Owner: owner}
	}
	for _, tt := range []struct {
		name             string
		source, deployed Owned
		want             string
	}{
		{"one API", allowing("", short), allowing("", orders+"*"), orders},
		{"an API that the source names too", allowing("", short, users+"*"), allowing("", orders+"*", users+"*"), orders},
		{"two APIs", allowing("", short), allowing("", orders+"*", users+"*"), ""},
		{"copied from another API", allowing("", short), allowing("zz11zz22zz", orders+"*"), users},
		{"two sources", allowing("", short), allowing("", short, orders+"*"), ""},
		{"a source for all APIs", allowing("", "arn:aws:execute-api:*:*:*"), allowing("k3v9x0q2ab", orders+"*"), orders},
		{"copied from another account", allowing("", "arn:aws:execute-api:*:444455556666:*"), allowing("zz11zz22zz", orders+"*"), ""},
		{"two owners", allowing("zz11zz22zz", users+"*"), allowing("k3v9x0q2ab", orders+"*"), ""},
		{"one owner", allowing("k3v9x0q2ab", orders+"a/*"), allowing("k3v9x0q2ab", orders+"*"), orders},
		{"an owner and a source", allowing("", short), allowing("k3v9x0q2ab", orders+"*"), orders},
		{"a wildcard beside the API", allowing("", short), allowing("", orders+"*", "*"), orders},
		{"no policy", allowing("", short), Owned{}, ""},
	} {
		forward, backward := DeployedAPI(tt.source, tt.deployed), DeployedAPI(tt.deployed, tt.source)
		if forward != tt.want || backward != tt.want {
			t.Errorf("%s: got %q, and %q in the other order; want %q", tt.name, forward, backward, tt.want)
		}
	}
}
