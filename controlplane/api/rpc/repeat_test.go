package rpc

import (
	"context"
	"log/slog"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// breaking is a connection that breaks after the given number of calls, when the
// leader has handled the next one.
type breaking struct {
	grpc.ClientConnInterface
	after int
	// earlier is true if the leader runs an older version, which does not announce that it applies each
	// write only once.
	earlier bool
}

func (b *breaking) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	err := b.ClientConnInterface.Invoke(ctx, method, args, reply, opts...)
	for _, o := range opts {
		if header, ok := o.(grpc.HeaderCallOption); ok && b.earlier {
			delete(*header.HeaderAddr, headerOnce)
		}
	}
	if b.after--; b.after == -1 {
		return status.Error(codes.Unavailable, "the connection broke")
	}
	return err
}

// A node retries a forwarded write whose response was lost, but only if the leader applies each write only
// once. A leader of an older version does not.
func TestForwardedWriteIsRepeated(t *testing.T) {
	for _, c := range []struct {
		name  string
		once  bool
		calls int
		code  codes.Code
	}{
		{"leader applies writes once", true, 3, codes.OK},
		{"leader of an older version", false, 2, codes.Unavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			service := &created{}
			at := New(Config{Leadership: fixedLeader(true), Logger: slog.New(slog.DiscardHandler)})
			ec2v1.RegisterEC2Server(at, service)
			conn := &breaking{ClientConnInterface: at.Conn(), after: 1, earlier: !c.once}
			from := New(Config{
				Leadership: fixedLeader(false), Logger: slog.New(slog.DiscardHandler),
				Peer: func(string) (grpc.ClientConnInterface, error) { return conn, nil },
			})
			ec2v1.RegisterEC2Server(from, &created{})
			client := ec2v1.NewEC2Client(from.Conn())
			if _, err := client.CreateVpc(t.Context(), &ec2v1.CreateVpcRequest{}); err != nil {
				t.Fatal(err)
			}
			_, err := client.CreateVpc(t.Context(), &ec2v1.CreateVpcRequest{})
			if status.Code(err) != c.code || service.calls != c.calls {
				t.Errorf("%v after %d calls, want %v after %d", err, service.calls, c.code, c.calls)
			}
			if ids := service.invocations; c.once && (ids[0] == "" || ids[0] == ids[1] || ids[1] != ids[2]) {
				t.Errorf("invocation ids %q: the last two are of one call", ids)
			}
		})
	}
}

func TestFirstForwardedWriteIsRepeated(t *testing.T) {
	leader := New(Config{Leadership: fixedLeader(true), Logger: slog.New(slog.DiscardHandler)})
	ec2v1.RegisterEC2Server(leader, &created{})
	conn := &breaking{ClientConnInterface: leader.Conn(), earlier: true}
	follower := New(Config{
		Leadership: fixedLeader(false),
		Logger:     slog.New(slog.DiscardHandler),
		Peer:       func(string) (grpc.ClientConnInterface, error) { return conn, nil },
	})
	ec2v1.RegisterEC2Server(follower, &created{})
	if _, err := ec2v1.NewEC2Client(follower.Conn()).CreateVpc(t.Context(), &ec2v1.CreateVpcRequest{}); err != nil {
		t.Error(err)
	}
}

// failing fails each call with the next of its errors.
type failing struct {
	ec2v1.UnimplementedEC2Server
	errs []error
}

func (f *failing) CreateVpc(context.Context, *ec2v1.CreateVpcRequest) (*ec2v1.CreateVpcResponse, error) {
	err := f.errs[0]
	f.errs = f.errs[1:]
	return nil, err
}

func TestUnknownOutcomeOutlastsLaterErrors(t *testing.T) {
	for name, test := range map[string]struct {
		errs      []error
		isUnknown bool
	}{
		"never started":         {[]error{ErrNotLeader, ErrNotLeader}, false},
		"then no leader":        {[]error{ErrUnknownOutcome, ErrNotLeader}, true},
		"then a full disk":      {[]error{ErrUnknownOutcome, status.Error(codes.Unavailable, "full")}, true},
		"then an overload":      {[]error{ErrUnknownOutcome, status.Error(codes.ResourceExhausted, "overloaded")}, true},
		"then the real outcome": {[]error{ErrUnknownOutcome, status.Error(codes.InvalidArgument, "invalid")}, false},
	} {
		service := &failing{errs: test.errs}
		s := New(Config{Leadership: fixedLeader(true), CutOff: func() bool { return len(service.errs) == 0 }})
		ec2v1.RegisterEC2Server(s, service)
		_, err := ec2v1.NewEC2Client(s.Conn()).CreateVpc(t.Context(), &ec2v1.CreateVpcRequest{})
		if err == nil || isUnknownOutcome(err) != test.isUnknown || len(service.errs) > 0 {
			t.Errorf("%s: got %v, with the attempts %v left", name, err, service.errs)
		}
	}
}
