package cli

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// Percent is the value of a flag, written as 20 or 20%.
type Percent float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Percent) UnmarshalText(text []byte) error {
	v, err := strconv.ParseFloat(strings.TrimSuffix(string(text), "%"), 64)
	if err != nil || v < 0 || math.IsNaN(v) || math.IsInf(v, 0) {
		return errors.New("must be a percentage of 0 or more, such as 20")
	}
	*p = Percent(v)
	return nil
}
