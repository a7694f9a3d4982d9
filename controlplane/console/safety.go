package console

import (
	"net/http"
	"strings"

	"github.com/posternhq/postern/internal/httpguard"
)

// safe sets the headers that keep a page's content from acting, and refuses what other sites make
// a browser do, except to follow a link to a page. It reports whether the request may go on. The
// gateway has checked the name of the host.
func (c *Console) safe(w http.ResponseWriter, r *http.Request) bool {
	httpguard.SetPageHeaders(w.Header())
	if err := httpguard.CheckSiteOrLink(r); err != nil {
		httpguard.Refuse(w, err)
		return false
	}
	return true
}

// securePrefix makes browsers accept a cookie only over TLS, and from this very host.
const securePrefix = "__Host-"

// setCookie stores a value in the browser for some seconds; a negative number removes it.
func setCookie(w http.ResponseWriter, r *http.Request, name, value string, seconds int) {
	secure := r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://") // a proxy in front can have the certificate
	if _, err := r.Cookie(securePrefix + name); err == nil {
		secure = true // browsers send no Origin with the request for a page
	}
	if secure {
		name = securePrefix + name
	}
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: seconds, HttpOnly: true, Secure: secure,
		SameSite: http.SameSiteLaxMode, // links from elsewhere find their user signed in
	})
}

// cookie returns a value that setCookie has stored, or "".
func cookie(r *http.Request, name string) string {
	if c, err := r.Cookie(securePrefix + name); err == nil {
		return c.Value
	}
	if c, err := r.Cookie(name); err == nil && r.TLS == nil {
		return c.Value
	}
	return ""
}
