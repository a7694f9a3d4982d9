// Package dnswords formats the explanations of DNS answers as text, for the commands and the web pages.
// Names and record values are user input; the messages carry them in DNS's escaped form.
package dnswords

import (
	"fmt"
	"slices"
	"strings"
	"time"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// Result returns an answer as one line.
func Result(r *dnsv1.Result) string {
	switch {
	case r == nil:
		return "forwarded to another server"
	case r.GetRcode() == "":
		return "none: the query times out"
	case len(r.GetReferral()) > 0 && len(r.GetRecords()) == 0:
		return "referral to " + strings.Join(r.GetReferral(), ", ")
	case len(r.GetRecords()) > 0:
		text := strings.Join(r.GetRecords(), "; ")
		if r.GetRcode() != "NOERROR" {
			text += "; then " + r.GetRcode()
		}
		return text
	case r.GetRcode() == "NOERROR":
		return fmt.Sprintf("no records of this type, negative TTL %d s", r.GetNegativeTtl())
	case r.GetRcode() == "NXDOMAIN":
		return fmt.Sprintf("NXDOMAIN, negative TTL %d s", r.GetNegativeTtl())
	}
	return r.GetRcode()
}

// Link returns lines of text that describe where the answer for one name in a CNAME chain came from.
func Link(e *dnsv1.Explanation, p *dnsv1.PlaceAnswer, o *dnsv1.Outcome, link *dnsv1.Link) (lines []string) {
	now := time.Unix(0, e.GetNow())
	zone := "zone " + link.GetZone()
	if link.GetZoneId() != "" {
		zone += " (" + link.GetZoneId() + ")"
	}
	if link.GetPrivate() {
		zone = "private " + zone
	}
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	switch link.GetSource() {
	case dnsv1.Source_SOURCE_AUTHORITY:
		if p.GetKind() == "authority" {
			say("%s", zone)
		} else {
			say("%s of %s; not cached", link.GetAuthority(), zone)
		}
	case dnsv1.Source_SOURCE_ENDPOINT:
		say("private zone %s of a VPC endpoint, with a wildcard for all names in it", link.GetZone())
	case dnsv1.Source_SOURCE_CACHE, dnsv1.Source_SOURCE_STALE:
		c := link.GetCached()
		left := time.Unix(0, c.GetExpiresAt()).Sub(now)
		what := "cache"
		if c.GetNegative() {
			what = "negative cache"
		}
		if c.GetName() != link.GetName() {
			what += ": " + c.GetName() + " does not exist"
		}
		if link.GetSource() == dnsv1.Source_SOURCE_STALE {
			say("%s, expired %s ago, served for up to %s more while all name servers fail", what, Ago(-left), Ago(time.Unix(0, c.GetKeepUntil()).Sub(now)))
		} else {
			say("%s, expires in %s", what, Ago(left))
		}
		say("cached %s ago, when %s asked for %s; the answer came from %s of %s",
			Ago(now.Sub(time.Unix(0, c.GetPlantedAt()))), c.GetPlantedBy(), c.GetType(), link.GetAuthority(), zone)
	case dnsv1.Source_SOURCE_FAILURE:
		say("cached failure: all name servers failed for %s, next attempt in %s at the earliest", link.GetName(), Ago(time.Unix(0, link.GetFailedUntil()).Sub(now)))
	case dnsv1.Source_SOURCE_NONE:
		if p.GetKind() == "resolver" {
			say("no name server answers for %s", link.GetName())
		}
	case dnsv1.Source_SOURCE_FOREIGN:
		switch {
		case link.GetOutage() != "":
			say("%s", Outage(link))
		case link.GetRule() != "":
			say("the Resolver rule %s forwards %s to %s", link.GetRule(), link.GetName(), link.GetForwarded())
		case link.GetForwarded() != "":
			say("%s; %s is in none of the zones here", link.GetForwarded(), link.GetName())
		case link.GetZone() != "":
			say("%s, which this name server does not have", zone)
		default:
			say("%s is in none of the zones here", link.GetName())
		}
	case dnsv1.Source_SOURCE_LOST:
		say("%s", Outage(link))
	case dnsv1.Source_SOURCE_OFF:
		say("enableDnsSupport is off for the VPC")
	}
	if link.GetBy() != "" {
		say("record set of %s", link.GetBy())
	}
	for _, c := range link.GetChoices() {
		if c.GetChosen() {
			say("chosen: %s", choice(c))
		} else {
			say("not chosen: %s", choice(c))
		}
	}
	if link.GetChange() != "" {
		say("change %s, version %d, visible since %s", link.GetChange(), link.GetIndex(), timestamp(time.Unix(0, link.GetShownAt())))
	}
	for _, w := range link.GetWaiting() {
		lag := ""
		if w.GetLag() > 0 {
			lag = ", delayed by " + time.Duration(w.GetLag()).String() + " (dns-lag)"
		}
		switch {
		case w.GetLost():
			say("lost: change %s, version %d, never becomes visible here", w.GetChange(), w.GetIndex())
		case w.GetOvertaken():
			say("overtaken: change %s, version %d, after which an older change took effect (dns-reorder)", w.GetChange(), w.GetIndex())
		default:
			say("pending: change %s, version %d, visible here in %s%s",
				w.GetChange(), w.GetIndex(), Ago(time.Unix(0, w.GetShownAt()).Sub(now)), lag)
		}
	}
	for _, f := range link.GetFaults() {
		until := "until it is cleared"
		if f.GetEndsAt() != 0 {
			until = "ends in " + Ago(time.Unix(0, f.GetEndsAt()).Sub(now))
		}
		say("fault %s at %s, %s", f.GetId(), f.GetAuthority(), until)
	}
	return lines
}

// choice describes a record that has a routing policy, and its health.
func choice(c *dnsv1.Choice) string {
	var sources []string
	if id := c.GetHealthCheckId(); id != "" {
		sources = append(sources, "health check "+id)
	}
	if c.GetEvaluatesTargetHealth() {
		sources = append(sources, "EvaluateTargetHealth")
	}
	if len(sources) == 0 {
		return c.GetRecord() + " (no health check)"
	}
	health := "unhealthy"
	if c.GetHealthy() {
		health = "healthy"
	}
	return fmt.Sprintf("%s (%s by %s)", c.GetRecord(), health, strings.Join(sources, " and "))
}

// Resolution says that a name resolves to an address of an outcome. It adds the records that routing policies chose
// for that address, and the unhealthy records that they passed over. The address comes last, so that callers can
// describe it further.
func Resolution(o *dnsv1.Outcome, address string) string {
	var chosen, skipped []string
	for _, link := range o.GetLinks() {
		for _, c := range link.GetChoices() {
			switch {
			case c.GetChosen() && (len(c.GetAddresses()) == 0 || slices.Contains(c.GetAddresses(), address)):
				chosen = append(chosen, choice(c))
			case !c.GetChosen() && !c.GetHealthy():
				skipped = append(skipped, choice(c))
			}
		}
	}
	if len(chosen) == 0 {
		return "resolves to " + address
	}
	text := "uses " + strings.Join(chosen, " and ")
	if len(skipped) > 0 {
		text += " instead of " + strings.Join(skipped, " and ")
	}
	return text + ", and resolves to " + address
}

// Outage says how an outage keeps a name from resolving.
func Outage(link *dnsv1.Link) string {
	if link.GetRule() == "" {
		return fmt.Sprintf("the VPC's resolver does not respond: the fault %q is in force", link.GetOutage())
	}
	return fmt.Sprintf("the Resolver rule %s reaches none of its targets: the fault %q is in force", link.GetRule(), link.GetOutage())
}

// Change describes when the answer of an authority or resolver will change, and to what.
func Change(e *dnsv1.Explanation, p *dnsv1.PlaceAnswer) string {
	if p.GetChangesAt() == 0 {
		return "not scheduled"
	}
	left := time.Unix(0, p.GetChangesAt()).Sub(time.Unix(0, e.GetNow()))
	when := fmt.Sprintf("in %s of DNS time, clock frozen", Ago(left))
	if p.GetChangesAtWall() != 0 {
		when = fmt.Sprintf("in %s, at %s", Ago(left), timestamp(time.Unix(0, p.GetChangesAtWall()).Truncate(time.Millisecond)))
		if e.GetSpeed() != 1 {
			when += fmt.Sprintf(" (%s of real time)", Ago(time.Duration(float64(left)/e.GetSpeed())))
		}
	}
	if p.GetNotBefore() {
		return when + " at the earliest"
	}
	return when + ": " + Result(p.GetThen())
}

// Ago formats a duration for display.
func Ago(d time.Duration) string {
	if d < time.Minute {
		return fmt.Sprintf("%.1fs", d.Seconds())
	}
	return d.Round(time.Second).String()
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }
