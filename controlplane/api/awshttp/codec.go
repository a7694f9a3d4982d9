package awshttp

import (
	"cmp"
	"fmt"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/callfault"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// codec holds the state that the services of all protocols share.
type codec struct {
	g          *Gateway
	protocol   *awsv1.Protocol
	operations map[string]*operation
	// model describes the service as AWS has it, including the operations that Postern lacks.
	model *awsmodel.Service
}

func newCodec(g *Gateway, row serviceSpec) (codec, error) {
	desc := row.file.Services().Get(0)
	operations, err := operationsOf(desc)
	return codec{g, protocolOfService(desc), operations, awsmodel.ByID(row.id)}, err
}

func (c codec) wireProtocol() *awsv1.Protocol { return c.protocol }

// operation is one RPC.
type operation struct {
	name string
	// method is the full gRPC method name.
	method  string
	in, out protoreflect.MessageType
	// status is the HTTP status of a successful response.
	status int
	// empty is true if the response has no body.
	empty bool
}

// operationsOf returns the operations of a service by their names.
func operationsOf(desc protoreflect.ServiceDescriptor) (map[string]*operation, error) {
	all := map[string]*operation{}
	methods := desc.Methods()
	for i := range methods.Len() {
		m := methods.Get(i)
		in, err := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
		if err != nil {
			return nil, fmt.Errorf("request of %s: %w", m.FullName(), err)
		}
		out, err := protoregistry.GlobalTypes.FindMessageByName(m.Output().FullName())
		if err != nil {
			return nil, fmt.Errorf("answer of %s: %w", m.FullName(), err)
		}
		name := string(m.Name())
		options, _ := proto.GetExtension(m.Options(), awsv1.E_Operation).(*awsv1.Operation)
		op := &operation{name: name, method: fullMethod(m), in: in, out: out, status: int(options.GetStatus()), empty: options.GetEmpty()}
		op.status = cmp.Or(op.status, http.StatusOK)
		all[name] = op
	}
	return all, nil
}

func fullMethod(m protoreflect.MethodDescriptor) string {
	return "/" + string(m.Parent().FullName()) + "/" + string(m.Name())
}

func protocolOfService(desc protoreflect.ServiceDescriptor) *awsv1.Protocol {
	protocol, _ := proto.GetExtension(desc.Options(), awsv1.E_Protocol).(*awsv1.Protocol)
	return protocol
}

// invoke calls the operation's gRPC method, and copies the response metadata to the HTTP headers.
func (c codec) invoke(
	header http.Header, r *http.Request, call *callInfo, op *operation, in protoreflect.Message,
) (protoreflect.Message, *apierr.Error) {
	described := callfault.Call{Service: c.model, Operation: op.name, IsEdgeOptimized: createsEdgeOptimizedAPI(in.Interface())}
	if refusal := c.g.meetFaults(r, call, described); refusal != nil {
		return nil, refusal
	}
	var md metadata.MD
	out := op.out.New()
	err := c.g.conn.Invoke(
		metadata.NewOutgoingContext(r.Context(), call.metadata()),
		op.method,
		in.Interface(),
		out.Interface(),
		grpc.Header(&md),
	)
	copyMetadataToHeaders(header, md)
	if err != nil {
		return nil, addLookalikeCharacterHint(apierr.FromGRPC(err), in)
	}
	return out, nil
}

// bodyReader fills a request from its body.
type bodyReader func(data []byte, into protoreflect.Message) *apierr.Error

// callByName calls an operation whose whole request is the body of a POST.
func (c codec) callByName(
	header http.Header, r *http.Request, call *callInfo, name string, data []byte, read bodyReader,
) (protoreflect.Message, *apierr.Error) {
	op := c.operations[name]
	switch {
	case op == nil && c.model.Has(name):
		return nil, notImplementedError(name)
	case op == nil || r.Method != http.MethodPost:
		return nil, apierr.New(apierr.KindInvalid, "UnknownOperationException", "The requested operation is not known")
	}
	in := op.in.New()
	if err := read(data, in); err != nil {
		return nil, err
	}
	return c.invoke(header, r, call, op, in)
}

// notImplementedError returns the error for an operation that exists on AWS but that Postern does not implement.
func notImplementedError(operation string) *apierr.Error {
	return apierr.Unsupported("Postern does not implement %s", operation)
}
