package controlplane

import (
	"bytes"
	"net/http"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
)

// serveFunctionCodeDownload serves the links to code that GetFunction returns. Like a presigned URL, a link needs no credentials: the
// token in it proves that a caller was allowed to read the function.
func (s *Server) serveFunctionCodeDownload(w http.ResponseWriter, r *http.Request) {
	sum, ok := identity.OpenCodeToken(s.serviceConfig.Keyring, strings.TrimPrefix(r.URL.Path, identity.CodePath), s.serviceConfig.Now())
	if !ok || r.Method != http.MethodGet && r.Method != http.MethodHead {
		http.Error(w, "Access Denied: the link is invalid or has expired; GetFunction returns a new one", http.StatusForbidden)
		return
	}
	archive, err := s.objects.Kept(r.Context(), sum)
	if err != nil {
		http.Error(w, apierr.FromGRPC(err).Message, http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/zip")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(archive))
}
