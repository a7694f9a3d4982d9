package project

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// labelled is a cluster that only lists its resources.
type labelled struct {
	adminv1.AdminClient
	all resources
}

func (l labelled) ListLabels(context.Context, *adminv1.ListLabelsRequest, ...grpc.CallOption) (*adminv1.ListLabelsResponse, error) {
	return &adminv1.ListLabelsResponse{Labels: l.all}, nil
}

func systemOf(t *testing.T, from string, all ...*adminv1.Label) *System {
	t.Helper()
	system, err := Describe(t.Context(), labelled{all: all}, from)
	if err != nil {
		t.Fatal(err)
	}
	return system
}

func TestOnlyAnAPIWithSeveralStagesNamesThem(t *testing.T) {
	system := systemOf(t, "",
		&adminv1.Label{Kind: "api", Id: "a", Name: "shop2", Region: "eu-west-1", Stages: []string{"prod", "test"}},
		&adminv1.Label{Kind: "api", Id: "b", Name: "my_stock", Region: "eu-west-1", Stages: []string{"Stage", "prod"}})
	got := strings.ReplaceAll(strings.Join(system.Variables(), " "), ".execute-api.eu-west-1.amazonaws.com", "")
	if got != "MY_STOCK_URL=https://b/prod SHOP2_PROD_URL=https://a/prod SHOP2_TEST_URL=https://a/test" {
		t.Errorf("got %s", got)
	}
	if slices.Contains(system.WithURLs([]string{"SHOP2_URL=production"}), "SHOP2_URL=production") {
		t.Error("the user's own URL remains")
	}
	if !system.HasAPI() || systemOf(t, "").HasAPI() || (*System)(nil).HasAPI() {
		t.Error("HasAPI is wrong")
	}
}

func TestURLNeedsNoPrivateDNSThatIsMissing(t *testing.T) {
	for associated, want := range map[string]string{"": "a.", "vpce-1": "a-vpce-1.", "vpce-1 vpce-2": "a."} {
		url, err := systemOf(t, "",
			&adminv1.Label{Kind: "api", Id: "a", Stages: []string{"Stage"}, Endpoints: strings.Fields(associated)},
			&adminv1.Label{Kind: "endpoint", Id: "vpce-1"}, &adminv1.Label{Kind: "endpoint", Id: "vpce-2", HasPrivateDns: true}).URL()
		if !strings.HasPrefix(url, "https://"+want) {
			t.Errorf("with the endpoints %q: got %s and %v", associated, url, err)
		}
	}
}

func TestNamesFromATitle(t *testing.T) {
	if id, variable := idOf("a-z:0/9{é}"), variableName("a-z:0/9{é}_URL"); id != "az09000000" || variable != "A_Z_0_9_URL" {
		t.Errorf("got %s and %s", id, variable)
	}
}

func TestWhereAReplicaRuns(t *testing.T) {
	all := resources{
		{Kind: "vpc", Id: "vpc-1", Label: "app"},
		{Kind: "vpc", Id: "vpc-2", Names: []string{"data"}},
		{Kind: "endpoint", Vpc: "vpc-1", ServesApis: true},
		{Kind: "endpoint", Vpc: "vpc-2"},
		{Kind: "subnet", Id: "subnet-1", Vpc: "vpc-1", Names: []string{"private"}},
		{Kind: "subnet", Id: "subnet-2", Vpc: "vpc-2", Names: []string{"private", "db"}},
	}
	for _, c := range []struct{ from, subnet, want string }{
		{"", "", "vpc-1  <nil>"},
		{"data", "", "vpc-2  <nil>"},
		{"default", "", "default  <nil>"},
		{"internet", "", "vpc-1  <nil>"},
		{"app", "private", "vpc-1 subnet-1 <nil>"},
		{"app", "db", "vpc-2 subnet-2 <nil>"},
		{"internet", "private", "more than one subnet"},
		{"app", "misspelt", "no subnet has the name misspelt; there are subnet-1, subnet-2"},
	} {
		var r Replica
		err := r.place(systemOf(t, c.from, all...), strings.Fields(c.subnet))
		if got := fmt.Sprint(r.VPC, " ", r.Subnet, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("from %q in %q: got %q, want %q", c.from, c.subnet, got, c.want)
		}
	}
}
