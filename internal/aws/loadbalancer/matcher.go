package loadbalancer

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Matcher is the set of HTTP statuses with which a target passes a health check.
type Matcher []statusRange

type statusRange struct{ first, last int }

// ParseMatcher parses a list of statuses and ranges, such as "200,403" or "200-299". No status may be
// above highest.
func ParseMatcher(codes string, highest int) (Matcher, error) {
	var m Matcher
	for part := range strings.SplitSeq(codes, ",") {
		from, to, isRange := strings.Cut(strings.TrimSpace(part), "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if firstErr != nil || lastErr != nil || first < 200 || last > highest || first > last {
			return nil, fmt.Errorf("HTTP code '%s' must be within '200-%d' inclusive", part, highest)
		}
		m = append(m, statusRange{first, last})
	}
	return m, nil
}

// Matches reports whether a status is in the set.
func (m Matcher) Matches(status int) bool {
	return slices.ContainsFunc(m, func(r statusRange) bool { return r.first <= status && status <= r.last })
}
