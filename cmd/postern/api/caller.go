package api

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"golang.org/x/net/http/httpguts"
	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/chaos/traffic/target"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/file/textfile"
)

// callerFlags are the arguments of the commands that send requests to a user's API.
type callerFlags struct {
	cli.Client
	cli.Regional
	Stage    string   `arg:"" name:"api/stage" help:"Id or name of the API and its stage, with an optional path, or a URL."`
	From     string   `once:"" help:"VPC from which a private API is called: its id, Name tag or logical ID, or default. It may be omitted if only one VPC has an endpoint for APIs." placeholder:"VPC"`
	Endpoint string   `once:"" help:"VPC endpoint through which a private API is called. By default it is an endpoint in the VPC of --from." placeholder:"ID"`
	Path     string   `once:"" help:"Path below the stage, with an optional query. By default it is the API's shortest path without parameters that has the method." placeholder:"/PATH"`
	Method   string   `once:"" short:"X" default:"GET" help:"HTTP method of the request."`
	Header   []string `short:"H" sep:"none" help:"Header of the request. Repeatable." placeholder:"'NAME: VALUE'"`
	Body     string   `empty:"allowed" help:"Body of the request, or @FILE to read the body from a file." placeholder:"TEXT"`
	Sign     bool     `help:"Sign the request with the AWS CLI's access key. This is the default for a method with AWS_IAM authorization."`
}

// findAPI looks up the API and its stage, and builds the request. See target.APIQuery for useSavedMethods.
func (f *callerFlags) findAPI(ctx context.Context, useSavedMethods bool) (*target.API, error) {
	name, err := f.FindStage(ctx, &f.Region, f.Stage)
	if err != nil {
		return nil, err
	}
	if f.Path != "" && name.Path != "" {
		return nil, cli.Usagef("--path cannot be combined with %s, which has a path", cli.Word(f.Stage))
	}
	f.Path = cmp.Or(f.Path, name.Path)
	f.Endpoint = cmp.Or(f.Endpoint, name.Endpoint)
	request, err := f.request()
	if err != nil {
		return nil, err
	}
	config, err := f.AWSIn(ctx, f.Region)
	if err != nil {
		return nil, err
	}
	return target.FindAPI(ctx, config, target.APIQuery{
		API:             name.API,
		Stage:           name.Stage,
		Path:            f.Path,
		Request:         request,
		Sign:            f.Sign,
		UseSavedMethods: useSavedMethods,
	})
}

// parseURL returns the URL that the user gave, with the request to send to it.
func (f *callerFlags) parseURL(ctx context.Context) (target.URL, error) {
	request, err := f.request()
	if err != nil {
		return target.URL{}, err
	}
	u, err := target.ParseURL(f.Stage, request)
	if err != nil {
		return u, err
	}
	if f.Path != "" || f.Endpoint != "" {
		return u, cli.Usagef("--path and --endpoint cannot be combined with a URL, which determines both")
	}
	if f.Sign {
		config, err := f.AWSIn(ctx, f.Region)
		if err != nil {
			return u, err
		}
		u.Request.Sign = traffic.Signer(config, request.Body)
	}
	return u, nil
}

// caller returns the client that the flags describe.
func (f *callerFlags) caller(conn grpc.ClientConnInterface) *target.Caller {
	return &target.Caller{
		Conn:     conn,
		Cluster:  &f.Client,
		AWS:      func(ctx context.Context) (aws.Config, error) { return f.AWSIn(ctx, f.Region) },
		From:     f.From,
		Endpoint: f.Endpoint,
	}
}

// request checks the flags that describe the request, and returns the request without its host and path.
func (f *callerFlags) request() (traffic.Request, error) {
	request := traffic.Request{Method: strings.ToUpper(f.Method), Body: []byte(f.Body)}
	if !httpguts.ValidHeaderFieldName(request.Method) {
		return request, cli.Usagef("--method %q: must be an HTTP method, such as GET", f.Method)
	}
	if _, err := url.ParseRequestURI(f.Path); f.Path != "" && (err != nil || !strings.HasPrefix(f.Path, "/")) {
		return request, cli.Usagef("--path %q: must be a URL path that begins with a slash, such as /pets?type=cat", f.Path)
	}
	var err error
	if request.Header, err = traffic.ParseHeaders(f.Header); err != nil {
		return request, cli.Usagef("--%w", err)
	}
	if file, isFile := strings.CutPrefix(f.Body, "@"); isFile {
		if request.Body, err = textfile.ReadRaw(file); err != nil {
			return request, fmt.Errorf("--body: %w", err)
		}
	}
	return request, nil
}
