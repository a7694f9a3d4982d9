package policyedge

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

var (
	networkIDInJSON = pattern.Lazy(`(["/]vpce?-)([\w-]+)(")`)
	apiIDInJSON     = pattern.Lazy(`(:execute-api:[^:"]*:[^:"]*:)([\w-]+)(/)`)
	validNetworkID  = pattern.Lazy(`^([0-9a-f]{8}|[0-9a-f]{17})$`)
	validAPIID      = pattern.Lazy(`^[0-9a-z]{10}$`)
)

// replacePlaceholders replaces the IDs that no resource can have, such as vpce-1 or my-api, in the JSON of a policy or
// a request. An ID always gets the same replacement, which begins with the ID if possible, so that patterns still match.
func replacePlaceholders(text []byte) []byte {
	text = replaceIDs(text, networkIDInJSON(), validNetworkID(), 17)
	return replaceIDs(text, apiIDInJSON(), validAPIID(), 10)
}

// replaceIDs replaces the second of the three groups in each match of find, unless that group is valid.
func replaceIDs(text []byte, find, valid *regexp.Regexp, length int) []byte {
	return find.ReplaceAllFunc(text, func(match []byte) []byte {
		parts := find.FindStringSubmatch(string(match))
		id := parts[2]
		if valid.MatchString(id) {
			return match
		}
		parts[2] = (id + digitsFor(id))[:length]
		if len(id) > length || !valid.MatchString(parts[2]) {
			parts[2] = digitsFor(id)[:length]
		}
		return []byte(strings.Join(parts[1:], ""))
	})
}

// digitsFor derives 17 decimal digits from a seed, which is the length of an EC2 ID.
func digitsFor(seed string) string {
	sum := sha256.Sum256([]byte(seed))
	return fmt.Sprintf("%017d", binary.BigEndian.Uint64(sum[:])%1e17)
}
