package progress

import (
	"context"
	"errors"
	"io"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Await returns the last message of a wait. With an error, that is the latest progress, or nil.
func Await(ctx context.Context, admin adminv1.AdminClient, request *adminv1.WaitRequest) (last *adminv1.WaitResponse, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := admin.Wait(ctx, request)
	for err == nil && !last.GetDone() {
		var next *adminv1.WaitResponse
		if next, err = stream.Recv(); err == nil {
			last = next
		}
	}
	if errors.Is(err, io.EOF) {
		err = errors.New("the cluster ended the wait without a result")
	}
	return last, err
}
