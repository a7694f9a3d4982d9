package simpath

import (
	"context"
	"testing"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestAddressDefaultsToTheEdgePort(t *testing.T) {
	for port, want := range map[uint32]string{0: "[::1]:8443", 80: "[::1]:80"} {
		if got := Address(&edgev1.Socket{Address: "::1", Port: port}, 8443); got != want {
			t.Errorf("address with port %d: got %s, want %s", port, got, want)
		}
	}
}

func TestDroppedConnectionsWaitAndRefusedConnectionsDoNot(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		path *edgev1.Path
		want string
	}{
		{&edgev1.Path{Failure: "closed", Refused: true}, "closed"},
		{&edgev1.Path{Failure: "no route"}, "no route: context canceled"},
		{&edgev1.Path{Failure: "lost", Loss: 1, To: &edgev1.Socket{}}, "lost: context canceled"},
	} {
		if _, err := Dial(ctx, nil, c.path, 0); err == nil || err.Error() != c.want {
			t.Errorf("Dial(%v): got %v, want %q", c.path, err, c.want)
		}
	}
}
