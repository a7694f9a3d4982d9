package api

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/file/document"
)

// find returns the ID of the API that a definition applies to. If given is not empty, it is the ID or name
// of that API. Otherwise find looks for an API whose name is the definition's title, and returns "" if
// there is none.
func find(ctx context.Context, client *apigateway.Client, given, file string, text []byte) (string, error) {
	if err := cli.OpenAPIFile.Check(file, text); err != nil {
		return "", err
	}
	if given != "" {
		return findGiven(ctx, client, given)
	}
	root, err := document.Parse(text, 1<<30)
	if err != nil {
		return "", fmt.Errorf("%s:%w", file, err)
	}
	title := root.Get("info").Get("title")
	if title.IsNull() || title.Text == "" {
		return "", fmt.Errorf("%s:1:1: info.title is missing: it names the API", file)
	}
	return findByName(ctx, client, title.Text)
}

// findGiven returns the id of the API with an id or a name. It tries the id first, because a caller
// may be allowed to read one API but not to list all.
func findGiven(ctx context.Context, client *apigateway.Client, given string) (string, error) {
	_, getErr := client.GetRestApi(ctx, &apigateway.GetRestApiInput{RestApiId: &given})
	if getErr == nil {
		return given, nil
	}
	id, err := findByName(ctx, client, given)
	switch {
	case err != nil || id != "":
		return id, err
	case !isNotFound(getErr):
		return "", explained(getErr)
	}
	return "", fmt.Errorf("there is no API with the id or the name %q in %s; `postern api list` lists the APIs",
		given, client.Options().Region)
}

// findByName returns the id of the only API with a name, or an empty string if there is none.
func findByName(ctx context.Context, client *apigateway.Client, name string) (string, error) {
	apis, err := allAPIs(ctx, client)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, api := range apis {
		if aws.ToString(api.Name) == name {
			ids = append(ids, aws.ToString(api.Id))
		}
	}
	switch len(ids) {
	case 0:
		return "", nil
	case 1:
		return ids[0], nil
	}
	return "", fmt.Errorf("there are several APIs with the name %s: choose one by its id, such as %s",
		cli.Word(name), strings.Join(ids, " or "))
}

// allAPIs returns the APIs of the client's account and region. It does not use the SDK's paginator,
// whose interface parameter would link every operation of the client and add 5 MB to the binary.
func allAPIs(ctx context.Context, client *apigateway.Client) ([]types.RestApi, error) {
	var apis []types.RestApi
	request := &apigateway.GetRestApisInput{}
	for {
		page, err := client.GetRestApis(ctx, request)
		if err != nil {
			return nil, explained(err)
		}
		apis = append(apis, page.Items...)
		if page.Position == nil {
			return apis, nil
		}
		request.Position = page.Position
	}
}

func isNotFound(err error) bool {
	_, ok := errors.AsType[*types.NotFoundException](err)
	return ok
}
