package template

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// Short integers are calculated by separate code, which must give the same results.
func TestShortIntegers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	numbers := []int64{math.MinInt32, -1, 0, 1, math.MaxInt32}
	for range 20 {
		numbers = append(numbers, int64(int32(random.Uint32())))
	}
	for _, a := range numbers {
		for _, b := range numbers {
			for op := opAdd; op <= opModulo; op++ {
				want, err := integers(op, big.NewInt(a), big.NewInt(b))
				if err != nil {
					t.Fatal(err)
				}
				if got, err := calculate(op, a, b); got != want || err != nil {
					t.Errorf("operator %d of %d and %d: %v, %v, want %v", op, a, b, got, err, want)
				}
			}
		}
	}
}
