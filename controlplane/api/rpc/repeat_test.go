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
}

func (b *breaking) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	err := b.ClientConnInterface.Invoke(ctx, method, args, reply, opts...)
	if b.after--; b.after == -1 {
		return status.Error(codes.Unavailable, "the connection broke")
	}
	return err
}

// A node retries a forwarded write whose response was lost, under the same invocation ID.
func TestForwardedWriteIsRepeated(t *testing.T) {
	service := &created{}
	at := New(Config{Leadership: fixedLeader(true), Logger: slog.New(slog.DiscardHandler)})
	ec2v1.RegisterEC2Server(at, service)
	conn := &breaking{ClientConnInterface: at.Conn(), after: 1}
	from := New(Config{
		Leadership: fixedLeader(false), Logger: slog.New(slog.DiscardHandler),
		Peer: func(string) (grpc.ClientConnInterface, error) { return conn, nil },
	})
	ec2v1.RegisterEC2Server(from, &created{})
	client := ec2v1.NewEC2Client(from.Conn())
	for range 2 {
		if _, err := client.CreateVpc(t.Context(), &ec2v1.CreateVpcRequest{}); err != nil {
			t.Fatal(err)
		}
	}
	if ids := service.invocations; len(ids) != 3 || ids[0] == "" || ids[0] == ids[1] || ids[1] != ids[2] {
		t.Errorf("got the invocation IDs %q, want three, of which the last two are equal", ids)
	}
}

func TestFirstForwardedWriteIsRepeated(t *testing.T) {
	leader := New(Config{Leadership: fixedLeader(true), Logger: slog.New(slog.DiscardHandler)})
	ec2v1.RegisterEC2Server(leader, &created{})
	conn := &breaking{ClientConnInterface: leader.Conn()}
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
