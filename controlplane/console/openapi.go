package console

import (
	"cmp"
	"errors"
	"io"
	"mime"
	"net/http"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

const (
	importPath = Prefix + "import"
	// maxImport is the maximum size of the import form. It leaves room for a definition of 6 MB, which is
	// the limit on AWS.
	maxImport = 8 << 20
)

// importForm shows the form that imports an OpenAPI definition. The definition becomes a new API, unless
// ?api=ID selects an existing one.
func (v *visit) importForm() error {
	f := frame{Title: "Import API", Crumbs: []ref{{Label: "APIs", URL: Prefix + "apis"}}, Data: ref{}}
	if id := v.r.FormValue("api"); id != "" {
		api, err := v.gateway.GetRestApi(v.ctx, &apigatewayv1.GetRestApiRequest{RestApiId: id})
		if err != nil {
			return err
		}
		into := apiRef(id, api.GetName())
		f.Crumbs = apiCrumbs(into)
		f.Data = into
	}
	return v.show("import", f)
}

// importDefinition imports the definition in the submitted form, and redirects to the API.
func (v *visit) importDefinition() error {
	body, err := submittedDefinition(v.r)
	if err != nil {
		return err
	}
	v.actOnce()
	failOnWarnings := v.r.PostFormValue("fail_on_warnings") == "true"
	var api *apigatewayv1.RestApi
	if id := v.r.FormValue("api"); id != "" {
		api, err = v.gateway.PutRestApi(v.ctx, &apigatewayv1.PutRestApiRequest{
			RestApiId:      id,
			Mode:           new(cmp.Or(v.r.PostFormValue("mode"), "merge")),
			FailOnWarnings: &failOnWarnings,
			Body:           body,
		})
	} else {
		request := &apigatewayv1.ImportRestApiRequest{FailOnWarnings: &failOnWarnings, Body: body}
		if endpointType := v.r.PostFormValue("endpoint_type"); endpointType != "" {
			request.EndpointConfigurationTypes = &endpointType
		}
		api, err = v.gateway.ImportRestApi(v.ctx, request)
	}
	if err != nil {
		// The warnings hold the position of a syntax error.
		detailed := *apierr.FromGRPC(err)
		detailed.Message = strings.Join(append([]string{detailed.Message}, v.warnings...), "\n")
		return &detailed
	}
	v.remember(append(api.GetWarnings(), v.warnings...))
	v.redirect(apiRef(api.GetId(), "").URL)
	return nil
}

// submittedDefinition returns the definition that the user has uploaded or pasted.
func submittedDefinition(r *http.Request) ([]byte, error) {
	// The body is limited to maxImport, so no part of it is written to a temporary file.
	err := errors.Join(r.ParseForm(), r.ParseMultipartForm(maxImport))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, apierr.New(apierr.KindTooLarge, "", "The definition is too large. The limit is 6 MB.")
	}
	if err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return nil, apierr.BadRequest("The form can't be read: %v", err)
	}
	var uploaded []byte
	if file, _, err := r.FormFile("file"); err == nil {
		uploaded, err = io.ReadAll(file)
		if err = errors.Join(err, file.Close()); err != nil {
			return nil, apierr.BadRequest("The file can't be read: %v", err)
		}
	}
	// Browsers submit the line breaks of a text area as CRLF.
	pasted := strings.ReplaceAll(r.PostFormValue("definition"), "\r\n", "\n")
	isPasted := strings.TrimSpace(pasted) != ""
	switch {
	case len(uploaded) > 0 && isPasted:
		return nil, apierr.BadRequest("The form contains both a file and a pasted definition. Remove one of them.")
	case len(uploaded) > 0:
		return uploaded, nil
	case isPasted:
		return []byte(pasted), nil
	}
	return nil, apierr.BadRequest("Choose a file, or paste a definition.")
}

// export responds with the OpenAPI definition of a stage, as a file to download.
func (v *visit) export() error {
	format := cmp.Or(v.r.FormValue("format"), "json")
	if format != "json" && format != "yaml" {
		return apierr.BadRequest("The format %.20q is unknown. Choose json or yaml.", format)
	}
	request := &apigatewayv1.GetExportRequest{
		RestApiId:  v.r.PathValue("api"),
		StageName:  v.r.PathValue("stage"),
		ExportType: cmp.Or(v.r.FormValue("type"), "oas30"),
		Accepts:    new("application/" + format),
	}
	if extensions := cmp.Or(v.r.FormValue("extensions"), "apigateway"); extensions != "none" {
		request.Extensions = &extensions
	}
	export, err := v.gateway.GetExport(v.ctx, request)
	if err != nil {
		return err
	}
	name := request.GetRestApiId() + "-" + request.GetStageName() + "-" + request.GetExportType() + "." + format
	v.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	send(v.w, v.r, http.StatusOK, "application/"+format, export.GetBody())
	return nil
}
