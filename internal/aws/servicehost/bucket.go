package servicehost

import (
	"net"
	"net/netip"
	"strings"
)

// Bucket returns the bucket that a Host header names, as in BUCKET.s3.us-east-1.amazonaws.com and
// BUCKET.localhost:4780, or "" if it names none.
func Bucket(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return ""
	}
	labels := strings.Split(strings.ToLower(host), ".")
	for i, label := range labels {
		if label == "s3" || strings.HasPrefix(label, "s3-") {
			return strings.Join(labels[:i], ".")
		}
	}
	// own is the number of labels in the endpoint's own host name: one for localhost, and two for a name
	// such as postern.internal.
	own := 2
	if labels[len(labels)-1] == "localhost" {
		own = 1
	}
	return strings.Join(labels[:max(0, len(labels)-own)], ".")
}
