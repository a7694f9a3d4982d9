package httpguard

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
)

var crossOrigin http.CrossOriginProtection

// CheckSite returns an error if a page of another origin made a browser send the request. Another port
// of the same host is another origin. GET is checked too, because AWS's query protocols make changes
// with it. Programs other than browsers send neither Origin nor Sec-Fetch-Site, and always pass.
func CheckSite(r *http.Request) error {
	return crossOrigin.Check(&http.Request{Method: http.MethodPost, Header: r.Header, Host: r.Host, URL: r.URL})
}

// CheckSiteOrLink is like CheckSite, but lets other sites link to a page.
func CheckSiteOrLink(r *http.Request) error {
	if err := crossOrigin.Check(r); err != nil {
		return err
	}
	site := r.Header.Get("Sec-Fetch-Site")
	link := r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
	if (site == "cross-site" || site == "same-site") && !link {
		return errors.New("other sites can only link to this page")
	}
	return nil
}

// CheckHost returns an error if the request's Host may be the name of another site. A site can make its
// own name resolve to this machine (DNS rebinding). The browser then treats this listener as part of
// that site, and only the Host header shows the difference.
func CheckHost(r *http.Request) error {
	if ownName(r.Host) {
		return nil
	}
	return fmt.Errorf("the host name %q is not one of this machine or of AWS. "+
		"Use a name without a dot, an address, or a name that ends in .internal", r.Host)
}

// ownName reports whether a Host header is safe from DNS rebinding: it is an IP address, the machine's host
// name, or a name that nobody can register in public DNS.
func ownName(host string) bool {
	name := host
	if h, _, err := net.SplitHostPort(host); err == nil {
		name = h
	}
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	if _, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		return true
	}
	if dot := strings.LastIndexByte(name, '.'); dot < 0 || !publicEnding(name[dot+1:]) {
		return true
	}
	if slices.ContainsFunc(ownSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
		return true
	}
	machine, err := os.Hostname()
	return err == nil && strings.EqualFold(name, machine)
}

// publicEnding reports whether label could be a public top-level domain: it has only letters, or is an
// internationalized label (RFC 3696, 2). Container engines create names that end in other labels, such as
// postern.project_default.
func publicEnding(label string) bool {
	return strings.HasPrefix(label, "xn--") || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz") == ""
}

var ownSuffixes = func() []string {
	all := []string{".localhost", ".local", ".internal", ".test", ".on.aws", ".api.aws"}
	for _, suffix := range partition.Suffixes() {
		all = append(all, "."+suffix)
	}
	return all
}()
