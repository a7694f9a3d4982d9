package lambda

import "github.com/posternhq/postern/internal/pattern"

var urlHost = pattern.Lazy(`^([a-z0-9]{32})\.lambda-url\.([a-z0-9-]+)\.`)

// OfURL parses a Host header that names a Lambda function URL, and returns the URL's ID and region. It
// returns empty strings for any other host.
func OfURL(host string) (id, region string) {
	if parts := urlHost().FindStringSubmatch(host); parts != nil {
		return parts[1], parts[2]
	}
	return "", ""
}
