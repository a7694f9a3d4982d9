package partition

import (
	"slices"
	"strings"
)

// Covers reports whether an edge's list of availability zones includes a zone, such as us-west-2a. A single
// letter, such as "a", stands for that zone in every region. An empty list includes all zones.
func Covers(list []string, zone string) bool {
	return len(list) == 0 || slices.ContainsFunc(list, func(one string) bool {
		return one == zone || len(one) == 1 && strings.HasSuffix(zone, one)
	})
}
