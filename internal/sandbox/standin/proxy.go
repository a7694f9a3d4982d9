// Package standin lets Terraform continue past the resources and data sources that Postern lacks.
//
// Terraform starts a proxy in place of the AWS provider, and the proxy passes each request to the real provider. If the
// only errors in the response are Postern's refusals, the proxy responds with a stand-in: the planned state, in which
// placeholders replace the unknown values. Every stand-in leaves a Record, so that the check can report it.
package standin

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/posternhq/postern/internal/channel"
)

// Config configures a proxy.
type Config struct {
	// Provider is the path of the real provider.
	Provider string
	Records  Store
	// SecretKeys lists the keys that the configuration reads from secrets that it decodes as JSON.
	SecretKeys []string
}

type proxy struct {
	Config
	provider grpc.ClientConnInterface
	schemas  func() (message, error)
	// stop ends the provider's process.
	stop func()
}

// Serve runs the provider behind a proxy until Terraform shuts it down. It writes the plugin's handshake to stdout.
func Serve(ctx context.Context, config Config, stdout io.Writer) error {
	// After Ctrl-C, Terraform still needs its providers.
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	process := exec.CommandContext(ctx, config.Provider)
	process.Stderr = os.Stderr
	pipe, err := process.StdoutPipe()
	if err != nil {
		return err
	}
	if err := process.Start(); err != nil {
		return err
	}
	output := bufio.NewReader(pipe)
	handshake, err := output.ReadString('\n')
	if err != nil {
		return fmt.Errorf("read the handshake of %s: %w", config.Provider, errors.Join(err, process.Wait()))
	}
	p := &proxy{Config: config, stop: stop}
	p.schemas = sync.OnceValues(func() (message, error) { return p.loadSchemas(ctx) })
	// If the proxy cannot run, Terraform connects to the provider itself, and gets no stand-ins.
	if own, err := p.listen(ctx, handshake); err == nil {
		handshake = own
	}
	fmt.Fprint(stdout, handshake)
	_, err = io.Copy(stdout, output)
	if err := errors.Join(err, process.Wait()); ctx.Err() == nil {
		return err
	}
	return nil
}

// The handshake of a plugin that speaks protocol 5 without TLS has these parts around the path of its socket.
const (
	handshakePrefix = "1|5|unix|"
	handshakeSuffix = "|grpc|\n"
)

// listen serves the proxy next to the provider's socket until ctx ends, and returns the proxy's handshake.
func (p *proxy) listen(ctx context.Context, handshake string) (string, error) {
	socket, hasPrefix := strings.CutPrefix(handshake, handshakePrefix)
	socket, hasSuffix := strings.CutSuffix(socket, handshakeSuffix)
	if !hasPrefix || !hasSuffix {
		return "", errors.ErrUnsupported
	}
	conn, err := channel.ToCluster("unix:"+socket, insecure.NewCredentials(),
		grpc.WithNoProxy(), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return "", err
	}
	p.provider = conn
	own := filepath.Join(filepath.Dir(socket), "proxy"+strconv.Itoa(os.Getpid()))
	listener, err := net.Listen("unix", own)
	if err != nil {
		return "", errors.Join(err, conn.Close())
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(p.handle), grpc.MaxRecvMsgSize(math.MaxInt32))
	context.AfterFunc(ctx, server.Stop)
	go func() {
		defer conn.Close()
		// Terraform reports a lost connection.
		_ = server.Serve(listener)
	}()
	return handshakePrefix + own + handshakeSuffix, nil
}

// handle serves one call. Terraform sends at most one message in each.
func (p *proxy) handle(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	var request emptypb.Empty
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	var respond func(ctx context.Context, method string, request message) (message, error)
	switch method {
	case methodValidate, methodValidateData:
		respond = p.validate
	case methodSchema:
		respond = p.shareSchemas
	case methodRead:
		respond = p.read
	case methodPlan:
		respond = p.plan
	case methodApply:
		respond = p.apply
	case methodReadData:
		respond = p.readData
	case methodShutdown:
		// Terraform kills a plugin that is slow to exit, which would leave the provider behind.
		p.stop()
		return stream.SendMsg(new(emptypb.Empty))
	default:
		return p.relay(method, &request, stream)
	}
	response, err := respond(stream.Context(), method, unbox(&request))
	if err != nil {
		return err
	}
	return stream.SendMsg(response.box())
}

// relay passes a request and all its responses on unchanged.
func (p *proxy) relay(method string, request *emptypb.Empty, down grpc.ServerStream) error {
	up, err := p.provider.NewStream(down.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
	if err == nil {
		err = up.SendMsg(request)
	}
	for err == nil {
		var response emptypb.Empty
		if err = up.RecvMsg(&response); err == nil {
			err = down.SendMsg(&response)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (p *proxy) call(ctx context.Context, method string, request message) (message, error) {
	var response emptypb.Empty
	err := p.provider.Invoke(ctx, method, request.box(), &response)
	return unbox(&response), err
}
