package topology

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAppendRanges(t *testing.T) {
	got := appendRanges(nil, netip.MustParseAddr("172.17.0.0"), netip.MustParseAddr("172.21.0.1"))
	if want := []string{"172.17.0.0/16", "172.18.0.0/15", "172.20.0.0/16", "172.21.0.0/32"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
