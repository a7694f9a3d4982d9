package vpchost

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func (a leaderlessAdmin) GetSettings(
	ctx context.Context, _ *adminv1.GetSettingsRequest, _ ...grpc.CallOption,
) (*adminv1.GetSettingsResponse, error) {
	return &adminv1.GetSettingsResponse{Settings: &adminv1.Settings{DnsProfile: &a.dnsProfile}}, refuseUnlessStale(ctx)
}

func TestWhichClientsHaveACache(t *testing.T) {
	for _, c := range []struct {
		profile, flag string
		hasCache      bool
	}{
		{"aws", "", true},
		{"aws", "none", false},
		{"instant", "", false},
		{"instant", "30s/0s", true},
		{"instant", "0s/10s", true},
	} {
		if got, err := clientCache(t.Context(), leaderlessAdmin{dnsProfile: c.profile}, c.flag); err != nil || (got != nil) != c.hasCache {
			t.Errorf("got %v, %v; want %+v", got, err, c)
		}
	}
}
