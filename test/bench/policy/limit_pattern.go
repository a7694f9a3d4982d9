package main

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"
)

// limitAgents returns the hand-optimized evaluator for workload W7. One pass over the user agent selects the names
// whose first four bytes may occur in it, and only those names are searched for.
func limitAgents(statements []statement) func(*facts) bool {
	var names []string
	var table [1 << 12]uint32
	for i, s := range statements[1:] {
		names = append(names, strings.Trim(s.conditions[0].values[0], "*"))
		table[hashFourBytes(names[i])] |= 1 << i
	}
	return func(f *facts) bool {
		var candidates uint32
		agent := f.UserAgent
		for i := 0; i+4 <= len(agent); i++ {
			candidates |= table[hashFourBytes(agent[i:i+4])]
		}
		for ; candidates != 0; candidates &= candidates - 1 {
			if strings.Contains(agent, names[bits.TrailingZeros32(candidates)]) {
				return false
			}
		}
		return invokes(f)
	}
}

// hashFourBytes returns a 12-bit hash of the first four bytes of s.
func hashFourBytes(s string) uint32 { return binary.LittleEndian.Uint32([]byte(s)) * 2654435761 >> 20 }

// limitSignOn returns the hand-optimized evaluator for workload W8. It looks up the team's name in the role's ARN.
func limitSignOn(statements []statement) func(*facts) bool {
	const marker = "/AWSReservedSSO_"
	teams := make(map[string]bool)
	for _, s := range statements {
		_, team, _ := strings.Cut(s.conditions[0].values[0], marker)
		teams[strings.TrimSuffix(team, "_*")] = true
	}
	return func(f *facts) bool {
		rest, isIAM := strings.CutPrefix(f.Principal, "arn:aws:iam::")
		_, rest, _ = strings.Cut(rest, ":")
		rest, isRole := strings.CutPrefix(rest, "role/aws-reserved/sso.amazonaws.com/")
		for isIAM && isRole && rest != "" {
			_, rest, _ = strings.Cut(rest, marker)
			if team, _, ok := strings.Cut(rest, "_"); ok && teams[team] {
				return invokes(f)
			}
		}
		return false
	}
}

// limitRoutes returns the hand-optimized evaluator for workload W9, or for W10 if the tenant must follow the route.
// It looks up each pair of path segments that may begin with a method, because a star also matches slashes.
func limitRoutes(statements []statement, needsTenant bool) func(*facts) bool {
	routes := make(map[string]bool)
	for _, s := range statements {
		for _, r := range s.resources {
			segments := strings.Split(r, "/")
			routes[segments[2]+"/"+segments[3]+"/"] = true
		}
	}
	// next returns the part of a path after its first slash, or the whole path if there is no slash.
	next := func(path string) string { return path[strings.IndexByte(path, '/')+1:] }
	return func(f *facts) bool {
		if !invokes(f) {
			return false
		}
		path := f.Resource[len(apiARN):]
		for {
			rest := next(path)
			if rest == "" || len(rest) == len(path) {
				return false
			}
			path = rest
			if path[0] != 'G' && path[0] != 'P' {
				continue
			}
			rest = next(next(path))
			if routes[path[:len(path)-len(rest)]] && (!needsTenant || startsWithTenant(f, rest)) {
				return true
			}
		}
	}
}

func startsWithTenant(f *facts, path string) bool {
	tenant, tagged := f.Tags["tenant"]
	return tagged && strings.HasPrefix(path, tenant) && strings.HasPrefix(path[len(tenant):], "/")
}

// limitTags returns the hand-optimized evaluator for workload W11. It converts the tag to lower case and looks it up.
func limitTags(statements []statement) func(*facts) bool {
	teams := make(map[string]bool)
	for _, s := range statements {
		teams[s.conditions[0].values[0]] = true
	}
	return func(f *facts) bool {
		tag := f.Tags["team"]
		lower := append(make([]byte, 0, 32), tag...)
		for i, c := range lower {
			switch {
			case c >= utf8.RuneSelf:
				equal := func(s statement) bool { return strings.EqualFold(s.conditions[0].values[0], tag) }
				return slices.ContainsFunc(statements, equal) && invokes(f)
			case 'A' <= c && c <= 'Z':
				lower[i] += 'a' - 'A'
			}
		}
		return teams[string(lower)] && invokes(f)
	}
}

// limitWindows returns the hand-optimized evaluator for workload W12. The windows do not overlap, so a time is in a
// window if an odd number of bounds precede it.
func limitWindows(statements []statement) func(*facts) bool {
	var bounds []int64
	for _, s := range statements {
		for _, c := range s.conditions {
			bounds = append(bounds, c.seconds)
		}
	}
	slices.Sort(bounds)
	return func(f *facts) bool {
		before, onBound := slices.BinarySearch(bounds, f.Time.Unix())
		return (onBound || before%2 == 0) && invokes(f)
	}
}
