package awshttp

import (
	"net/http"
	"net/url"
	"strings"
)

const (
	contentAWSJSON   = "application/x-amz-json-1.1"
	contentAWSJSON10 = "application/x-amz-json-1.0"
)

// jsonService serves one service of the JSON 1.1 protocol, in which the header
// X-Amz-Target names the operation. It is driven by the service's descriptor; no operation
// has code of its own.
type jsonService struct{ codec }

func (s *jsonService) matchesRequest(r *http.Request, _ string) bool {
	return strings.HasPrefix(r.Header.Get("X-Amz-Target"), s.protocol.GetTarget()+".")
}

func (s *jsonService) serve(w http.ResponseWriter, r *http.Request, c *callInfo, _ url.Values, data []byte) {
	name, ours := strings.CutPrefix(r.Header.Get("X-Amz-Target"), s.protocol.GetTarget()+".")
	if !ours {
		name = ""
	}
	out, err := s.callByName(w.Header(), r, c, name, data, readJSON)
	if err != nil {
		s.g.writeError(w, r, c, s.protocol, err)
		return
	}
	writeResponse(w, http.StatusOK, contentAWSJSON, appendJSON(nil, out))
}
