package vpcclient

import (
	"fmt"
	"os/exec"
	"sync"
)

// ResolverVariable returns the variable that an intercepted program needs to resolve names. Its queries are redirected, and over
// UDP some libraries accept an answer only from the address that they queried. The variable moves only those libraries to TCP,
// because TCP turns the loss of a packet, which costs a real client seconds, into a short delay.
func ResolverVariable(base []string) string {
	return "RES_OPTIONS=" + appendOptions(lookupVariable(base, "RES_OPTIONS"), resolverOption(libcVersion()))
}

// libcVersion returns a text such as "glibc 2.36", or an empty string.
var libcVersion = sync.OnceValue(func() string {
	version, _ := exec.Command("getconf", "GNU_LIBC_VERSION").Output()
	return string(version)
})

// firstLenientGlibc is the first minor version of glibc 2 that leaves the check of an answer's address to the kernel.
const firstLenientGlibc = 34

func resolverOption(libc string) string {
	var minor int
	if _, err := fmt.Sscanf(libc, "glibc 2.%d", &minor); err != nil || minor < firstLenientGlibc {
		return "use-vc"
	}
	// c-ares accepts this spelling too, and glibc ignores it.
	return "usevc"
}
