package schema

import (
	"bytes"
	"cmp"
	"math/big"
	"strconv"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// maxExact is the number of digits up to which different decimal numbers are different as float64.
const maxExact = 15

// numberLimit is a minimum or a maximum.
type numberLimit struct {
	value float64
	// side is 1 if valid numbers are above the value, and -1 if they are below.
	side        int
	isExclusive bool
	// isShort is true if the limit has at most maxExact digits.
	isShort bool
}

func limitsOf(s *jsonschema.Schema) (limits []numberLimit) {
	add := func(exact *big.Rat, limit numberLimit) {
		if exact == nil {
			return
		}
		limit.value, _ = exact.Float64()
		rounded, ok := new(big.Rat).SetString(strconv.FormatFloat(limit.value, 'g', maxExact, 64))
		limit.isShort = ok && rounded.Cmp(exact) == 0
		limits = append(limits, limit)
	}
	add(s.Minimum, numberLimit{side: 1})
	add(s.ExclusiveMinimum, numberLimit{side: 1, isExclusive: true})
	add(s.Maximum, numberLimit{side: -1})
	add(s.ExclusiveMaximum, numberLimit{side: -1, isExclusive: true})
	return limits
}

func isShort(literal []byte) bool {
	return len(literal) <= maxExact && !bytes.ContainsAny(literal, "eE")
}

func (s *shape) checkNumber(literal []byte, isInteger bool) result {
	// In draft 4, a number with a decimal point, even 1.0, is not an integer.
	if !s.allows(numberKind) && (!isInteger || !s.allows(integerKind)) {
		return mismatch
	}
	var value float64
	if len(s.limits) > 0 {
		// Rounding keeps the order of numbers, but can make them equal. A number beyond the range becomes infinite.
		value, _ = strconv.ParseFloat(string(literal), 64)
	}
	for _, limit := range s.limits {
		switch side := cmp.Compare(value, limit.value); {
		case side == 0 && (!limit.isShort || !isShort(literal)):
			return undecided
		case side == -limit.side, side == 0 && limit.isExclusive:
			return mismatch
		}
	}
	if step := s.schema.MultipleOf; step != nil {
		return checkMultiple(literal, step)
	}
	return match
}

// maxStepBits keeps the products in checkMultiple within 64 bits.
const maxStepBits = 14

func checkMultiple(literal []byte, step *big.Rat) result {
	if !isShort(literal) || max(step.Num().BitLen(), step.Denom().BitLen()) > maxStepBits || step.Sign() <= 0 {
		return undecided
	}
	whole, fraction, _ := bytes.Cut(bytes.TrimPrefix(literal, []byte("-")), []byte("."))
	numerator, denominator := uint64(0), uint64(1)
	for _, digit := range whole {
		numerator = 10*numerator + uint64(digit-'0')
	}
	for _, digit := range fraction {
		numerator = 10*numerator + uint64(digit-'0')
		denominator *= 10
	}
	return resultOf(numerator*step.Denom().Uint64()%(denominator*step.Num().Uint64()) == 0)
}
