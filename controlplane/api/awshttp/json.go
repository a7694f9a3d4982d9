package awshttp

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
)

const contentAWSJSON = "application/x-amz-json-1.1"

// jsonService serves one service of the JSON 1.1 protocol, in which the header
// X-Amz-Target names the operation. It is driven by the service's descriptor; no operation
// has code of its own.
type jsonService struct{ codec }

func (s *jsonService) matchesRequest(r *http.Request, _ string) bool {
	return strings.HasPrefix(r.Header.Get("X-Amz-Target"), s.protocol.GetTarget()+".")
}

func (s *jsonService) serve(w http.ResponseWriter, r *http.Request, c *callInfo, _ url.Values, data []byte) {
	body, err := s.callOperation(w.Header(), r, c, data)
	if err != nil {
		s.g.writeError(w, r, c, s.protocol, err)
		return
	}
	writeResponse(w, http.StatusOK, contentAWSJSON, body)
}

func (s *jsonService) callOperation(header http.Header, r *http.Request, c *callInfo, data []byte) ([]byte, *apierr.Error) {
	name, ours := strings.CutPrefix(r.Header.Get("X-Amz-Target"), s.protocol.GetTarget()+".")
	op := s.operations[name]
	switch {
	case op == nil && ours && s.model.Has(name):
		return nil, notImplementedError(name)
	case op == nil || !ours || r.Method != http.MethodPost:
		return nil, apierr.New(apierr.KindInvalid, "UnknownOperationException", "The requested operation is not known")
	}
	in := op.in.New()
	if err := readJSON(data, in); err != nil {
		return nil, err
	}
	out, err := s.g.invoke(header, r, c, op, in)
	if err != nil {
		return nil, err
	}
	return appendJSON(nil, out), nil
}
