package api

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/restapis"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
)

// find returns the ID of the API that a definition applies to. If given is not empty, it is the ID or name
// of that API. Otherwise find looks for an API whose name is the definition's title, and returns "" if
// there is none.
func find(ctx context.Context, client *apigateway.Client, given, file string, text []byte) (string, error) {
	if err := cli.OpenAPIFile.Check(file, text); err != nil {
		return "", err
	}
	if given != "" {
		return restapis.Find(ctx, client, given)
	}
	root, err := document.Parse(text, textfile.MaxBytes)
	if err != nil {
		return "", fmt.Errorf("%s:%w", file, err)
	}
	title := root.Get("info").Get("title")
	if title.IsNull() || title.Text == "" {
		return "", fmt.Errorf("%s:1:1: info.title is missing: it names the API", file)
	}
	return restapis.FindByName(ctx, client, title.Text)
}
