package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/supervision"
)

// submitPatience limits the time for all calls of a form. It spans several elections of a leader.
const submitPatience = time.Minute

// submissionField is the form field that contains a random ID of one submission. A browser that gets no response sends the same
// ID again, perhaps to another node.
const submissionField = "_submission"

// actOnce makes the cluster and the supervisor recognize the visit's writes and commands if the submitted form is a repetition.
// They then return the first response, and change nothing.
func (v *visit) actOnce() {
	if id := v.r.PostFormValue(submissionField); id != "" {
		// The digest is always a valid value of a header.
		key := elementID(id)
		v.ctx = supervision.WithKey(metadata.AppendToOutgoingContext(v.ctx, envelope.Invocation, key), key)
	}
}

// submit makes the calls of a form in order, and returns the response to the last call.
//
// If there are several calls, submit first makes all of them in a dry run, so a form with an invalid value
// or a denied call changes nothing. Undoing the earlier calls would not be enough: the user may lack the
// permission to delete what they created, and other clients would see the intermediate state.
func (v *visit) submit(calls []call) (protoreflect.Message, error) {
	if len(calls) > 1 && v.cfg.DryRun != nil {
		conn := v.cfg.DryRun()
		for _, c := range calls {
			if _, err := c.invoke(v.ctx, conn); err != nil {
				return nil, err
			}
		}
	}
	// Finish the calls even if the browser disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(v.ctx), submitPatience)
	defer cancel()
	var response protoreflect.Message
	var succeeded []string
	for _, c := range calls {
		var err error
		response, err = c.invoke(ctx, v)
		if err != nil && len(succeeded) > 0 {
			// Since the dry run, another client has changed the same object or the cluster has lost its quorum.
			e := *apierr.FromGRPC(err)
			e.Message = fmt.Sprintf("The form was applied only in part. %s succeeded, but %s failed: %s",
				strings.Join(succeeded, ", "), c.command, e.Message)
			return nil, &e
		}
		if err != nil {
			return nil, err
		}
		succeeded = append(succeeded, c.command)
	}
	return response, nil
}

// invoke makes the call on a connection and returns the response.
func (c call) invoke(ctx context.Context, conn grpc.ClientConnInterface) (protoreflect.Message, error) {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(c.method.Output().FullName())
	if err != nil {
		return nil, apierr.Internal("response of %s: %v", c.command, err)
	}
	response := kind.New()
	name := "/" + string(c.method.Parent().FullName()) + "/" + string(c.method.Name())
	return response, conn.Invoke(ctx, name, c.request, response.Interface())
}
