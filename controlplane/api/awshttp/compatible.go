package awshttp

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// compatibleService serves a Query service that also accepts JSON 1.0 and CBOR, which Smithy calls query-compatible.
// Each client chooses one of the three protocols.
type compatibleService struct{ queryService }

func isQueryCompatible(protocol *awsv1.Protocol) bool {
	return protocol.GetKind() == awsv1.Protocol_KIND_QUERY && protocol.GetTarget() != ""
}

// usesNewerProtocol reports whether a request to a query-compatible service is in JSON or CBOR.
func usesNewerProtocol(r *http.Request) bool { return isCBOR(r) || r.Header.Get("X-Amz-Target") != "" }

// operationName returns the operation of a request in JSON or CBOR, and whether the request names this service.
func (s *compatibleService) operationName(r *http.Request) (string, bool) {
	if isCBOR(r) {
		return strings.CutPrefix(r.URL.Path, "/service/"+s.protocol.GetTarget()+"/operation/")
	}
	return strings.CutPrefix(r.Header.Get("X-Amz-Target"), s.protocol.GetTarget()+".")
}

func (s *compatibleService) matchesRequest(r *http.Request, action string) bool {
	_, ours := s.operationName(r)
	return ours || s.queryService.matchesRequest(r, action)
}

func (s *compatibleService) serve(w http.ResponseWriter, r *http.Request, c *callInfo, values url.Values, data []byte) {
	if !usesNewerProtocol(r) {
		s.queryService.serve(w, r, c, values, data)
		return
	}
	read := readJSON
	if isCBOR(r) {
		read = readCBOR
	}
	name, ours := s.operationName(r)
	if !ours {
		name = ""
	}
	switch out, err := s.callByName(w.Header(), r, c, name, data, read); {
	case err != nil:
		s.g.writeError(w, r, c, s.protocol, err)
	case isCBOR(r):
		writeCBOR(w, http.StatusOK, cborOfMessage(out))
	default:
		writeResponse(w, http.StatusOK, contentAWSJSON10, appendJSON(nil, out))
	}
}

// errorShapes maps error codes of the Query protocol to their types in JSON and CBOR, where the two differ.
var errorShapes = map[string]string{
	"InvalidFormat":               "InvalidFormatFault",
	"InvalidParameterCombination": "InvalidParameterCombinationException",
	"InvalidParameterValue":       "InvalidParameterValueException",
	"LimitExceeded":               "LimitExceededFault",
	"MissingParameter":            "MissingRequiredParameterException",
	"NotImplemented":              "NotImplementedException",
}

// writeCompatibleError responds with an error in JSON or CBOR. A header carries the code of the Query protocol, which
// clients report so that programs see the same code in every protocol.
func writeCompatibleError(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	setExactCaseHeader(w.Header(), "x-amzn-query-error", code+";"+partyAtFault(status))
	shape := cmp.Or(errorShapes[code], code)
	if isCBOR(r) {
		writeCBORError(w, status, shape, message)
		return
	}
	writeResponse(w, status, contentAWSJSON10, appendTypedError(nil, shape, "message", message))
}

// decompress returns a request's body without its gzip encoding, which SDKs apply to large batches of metric data.
func decompress(r *http.Request, data []byte) ([]byte, *apierr.Error) {
	if r.Header.Get("Content-Encoding") != "gzip" {
		return data, nil
	}
	reader, err := gzip.NewReader(bytes.NewReader(data))
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(reader, maxFormBytes+1))
	}
	switch {
	case err != nil:
		return nil, serializationError("Could not decompress the request body: %v", err)
	case len(data) > maxFormBytes:
		return nil, apierr.New(apierr.KindTooLarge, "", "The decompressed request exceeds %d bytes: send smaller batches", maxFormBytes)
	}
	return data, nil
}
