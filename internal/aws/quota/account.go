package quota

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// NoLimit is the value of the setting account-limit for accounts without a limit.
const NoLimit = "none"

// ParseAccount parses the setting account-limit, RATE:BURST: the calls per second and the burst that an
// account's APIs may receive in one region. limited is false for NoLimit.
func ParseAccount(text string) (rate float64, burst int, limited bool, err error) {
	if text == NoLimit || text == "" {
		return 0, 0, false, nil
	}
	first, second, _ := strings.Cut(text, ":")
	rate, wrong := strconv.ParseFloat(first, 64)
	size, wrongToo := strconv.ParseInt(second, 10, 32)
	if wrong != nil || wrongToo != nil || !(rate > 0) || math.IsInf(rate, 0) || size < 1 {
		return 0, 0, false, fmt.Errorf("%q must be RATE:BURST (calls per second and burst size), such as 10000:5000, or %s", text, NoLimit)
	}
	return rate, int(size), true, nil
}
