package lambda

import "github.com/posternhq/postern/internal/pattern"

var urlHost = pattern.Lazy(`^([a-z0-9]{32})\.lambda-url\.([a-z0-9-]+)\.`)

// OfURL returns which function URL a Host header names, and its region; "" if it names none.
func OfURL(host string) (id, region string) {
	if parts := urlHost().FindStringSubmatch(host); parts != nil {
		return parts[1], parts[2]
	}
	return "", ""
}
