package netx

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"runtime"
	"strings"
	"sync"
)

// StackID identifies the network stack of this process: two processes with the same id
// have the same loopback addresses. Containers on one machine have different ids.
var StackID = sync.OnceValue(func() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/net")
	if err != nil || namespace == "" {
		// Systems other than Linux have one network stack, which the host name identifies.
		name, _ := os.Hostname()
		return stackID(runtime.GOOS, name)
	}
	return stackID(strings.TrimSpace(string(boot)), namespace)
})

// stackID hashes its parts, such as the boot ID or host name, so that the ID can be sent in responses
// without revealing them.
func stackID(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:16])
}
