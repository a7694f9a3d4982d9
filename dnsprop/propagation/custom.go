package propagation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxTTL caps the TTLs of a custom profile at seven days, as real resolvers do (RFC 8767, 4).
const maxTTL = 7 * 24 * time.Hour

// ResolveProfile builds a Profile from its name and its stored definition. Without a definition, the name must be
// that of a built-in profile. Resolve validates everything except the resolver options, which package
// resolver validates.
func ResolveProfile(name string, content *statev1.DnsProfile) (Profile, error) {
	if content == nil {
		return LookupProfile(name)
	}
	p := Profile{
		Name:     name,
		Lost:     content.GetLost(),
		Reorder:  content.GetReorder(),
		Lag:      time.Duration(content.GetLag()),
		Resolver: content.GetResolver(),
	}
	if err := checkProfileName(name); err != nil {
		return Profile{}, err
	}
	for _, s := range []struct {
		name    string
		content *statev1.DelayDistribution
		into    *Distribution
	}{
		{"enqueue", content.GetEnqueue(), &p.Enqueue},
		{"sync", content.GetSync(), &p.Sync},
		{"pending", content.GetEndpoint(), &p.Endpoint},
		{"principal", content.GetPrincipal(), &p.Principal},
		{"detection", content.GetDetection(), &p.Detection},
	} {
		d, err := decodeDistribution(s.content)
		if err != nil {
			return Profile{}, fmt.Errorf("dns profile %q: %s: %w", name, s.name, err)
		}
		*s.into = d
	}
	if !(p.Lost >= 0 && p.Lost < 1) {
		return Profile{}, fmt.Errorf("dns profile %q: lost: probability %v: must be at least 0 and below 1", name, p.Lost)
	}
	if p.Lag < 0 || p.Lag > maxDelay {
		return Profile{}, fmt.Errorf("dns profile %q: lag %v: must be from 0 to %v", name, p.Lag, maxDelay)
	}
	for _, s := range []struct {
		name    string
		seconds int64
		into    *time.Duration
	}{
		{"positive-ttl", content.GetPositiveTtl(), &p.PositiveTTL},
		{"negative-ttl", content.GetNegativeTtl(), &p.NegativeTTL},
	} {
		if s.seconds < 0 || s.seconds > int64(maxTTL/time.Second) {
			return Profile{}, fmt.Errorf("dns profile %q: %s: %d s: must be from 0 to %v", name, s.name, s.seconds, maxTTL)
		}
		*s.into = time.Duration(s.seconds) * time.Second
	}
	return p, nil
}

// checkProfileName rejects invalid names and the names of built-in profiles.
func checkProfileName(name string) error {
	if slices.ContainsFunc(builtinProfiles, func(p Profile) bool { return p.Name == name }) {
		return fmt.Errorf("dns profile %q: the name of a built-in profile can't be reused", name)
	}
	if len(name) == 0 || len(name) > 63 || strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	}) {
		return fmt.Errorf("dns profile %q: the name must have 1 to 63 lower-case letters, digits and hyphens", name)
	}
	return nil
}
