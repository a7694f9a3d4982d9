package experiment

import (
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// Staleness is a probe that measures how long old answers have outlived the load's writes so far.
type Staleness struct {
	// Of selects the places: "all", "edges", "dns", a process, a name server or a resolver. The probe returns the Quantile
	// of their commit-to-visible times. If Of is Revoked, the probe returns the longest time for which
	// revoked access kept working.
	Of       string
	Quantile float64
}

// Revoked is the value of Staleness.Of that selects revocations of access.
const Revoked = "revoked"

// IsMeasurement reports whether the activity is a probe that returns a number.
func (p *Postern) IsMeasurement() bool {
	return p.Calls != "" || p.Staleness != nil || p.Recovery || p.Association != ""
}

// IsErrorRate reports whether the activity returns a percentage. The other measurements return milliseconds.
func (p *Postern) IsErrorRate() bool { return p.Calls != "" && p.Quantile == 0 && !p.CallRecovery }

// parseStalenessProbe parses the value of a staleness probe, such as "edges p99".
func (p *parser) parseStalenessProbe(v *document.Value) *Staleness {
	of, percentile, _ := strings.Cut(strings.TrimSpace(v.Text), " ")
	if of == Revoked && (percentile == "" || percentile == "max") {
		return &Staleness{Of: Revoked, Quantile: 1}
	}
	fraction, ok := parsePercentile(percentile)
	if !isStalenessTarget(of) || !ok {
		p.errorf(v, "staleness %q: must be `revoked`, or edges or DNS servers and a percentile, such as `edges p99`, `dns1 max` or `ns2 max`",
			v.Text)
	}
	return &Staleness{Of: of, Quantile: fraction}
}

func isStalenessTarget(of string) bool {
	role := strings.TrimRight(of, "0123456789")
	return of == "all" || of == "edges" || role == "dns" || role == "edge" && of != role || isDNSPlace(of)
}

var dnsPlacePattern = pattern.Lazy(`^(dns[0-9]+-)?(ns[1-4]|resolver)$`)

// isDNSPlace reports whether a target names a name server or a public resolver, such as ns2 or dns1-resolver.
func isDNSPlace(target string) bool { return dnsPlacePattern().MatchString(target) }

// parsePercentile converts a percentile, such as p99 or max, to a fraction.
func parsePercentile(percentile string) (fraction float64, ok bool) {
	if percentile == "max" {
		return 1, true
	}
	number, found := strings.CutPrefix(percentile, "p")
	percent, err := strconv.ParseFloat(number, 64)
	return percent / 100, found && err == nil && percent > 0 && percent < 100
}
