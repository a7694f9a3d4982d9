package cli

import (
	"fmt"
	"strconv"
)

// FunctionFlags limit the functions that a cluster runs.
type FunctionFlags struct {
	FunctionConcurrency Count `name:"function-concurrency" help:"Most processes of each deployed function that has no reserved concurrency. Further calls wait. The default is 100." placeholder:"N"`
}

// Count is the value of a flag for a number of processes. 0 means that the flag was not given.
type Count int

// UnmarshalText is called by kong for a flag that is given.
func (c *Count) UnmarshalText(text []byte) error {
	n, err := strconv.Atoi(string(text))
	if err != nil || n < 1 {
		return fmt.Errorf("%q: must be a number above 0", text)
	}
	*c = Count(n)
	return nil
}
