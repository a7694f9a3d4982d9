package console

import (
	"net/http"
	"strings"

	"github.com/posternhq/postern/internal/httpguard"
)

// safe sets the security headers that restrict a page's content, and rejects cross-site requests other than
// following a link to a page. It reports whether the request may proceed. Package awshttp has already
// checked the host name.
func (c *Console) safe(w http.ResponseWriter, r *http.Request) bool {
	httpguard.SetPageHeaders(w.Header())
	if err := httpguard.CheckSiteOrLink(r); err != nil {
		httpguard.Refuse(w, err)
		return false
	}
	return true
}

// securePrefix makes browsers accept a cookie only over TLS and only from the same host.
const securePrefix = "__Host-"

// setCookie stores a cookie that lasts for the given number of seconds. A negative number deletes the
// cookie.
func setCookie(w http.ResponseWriter, r *http.Request, name, value string, seconds int) {
	// Check Origin too, because a proxy in front of the node may terminate TLS.
	secure := r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://")
	if _, err := r.Cookie(securePrefix + name); err == nil {
		// The browser already has a secure cookie, so it uses HTTPS. This covers plain page loads, which
		// carry no Origin header.
		secure = true
	}
	if secure {
		name = securePrefix + name
	}
	http.SetCookie(w, &http.Cookie{
		Name: name, Value: value, Path: "/", MaxAge: seconds, HttpOnly: true, Secure: secure,
		// Lax mode keeps users signed in when they follow a link from another site.
		SameSite: http.SameSiteLaxMode,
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
