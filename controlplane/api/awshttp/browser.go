package awshttp

import (
	"net/http"

	"github.com/posternhq/postern/internal/httpguard"
)

// checkNotCrossSite returns an error for a cross-site request from a browser. If signatures are verified, it
// allows all requests, because another site cannot sign requests and may legitimately use a presigned URL.
func (g *Gateway) checkNotCrossSite(r *http.Request) error {
	if g.auth != nil {
		return nil
	}
	if err := httpguard.CheckSite(r); err != nil {
		return err
	}
	return httpguard.CheckHost(r)
}

// checkHost guards against DNS rebinding: it returns an error for a host name that another site may have
// pointed at this machine. With authentication on, any name is accepted, because such a site can neither
// sign requests nor use a console session.
func (g *Gateway) checkHost(r *http.Request) error {
	if g.auth != nil {
		return nil
	}
	return httpguard.CheckHost(r)
}

// allowOrWriteRefusal returns true if check, the result of a request check, is nil. Otherwise it writes an error
// response and returns false.
func allowOrWriteRefusal(w http.ResponseWriter, check error) bool {
	if check != nil {
		httpguard.Refuse(w, check)
	}
	return check == nil
}
