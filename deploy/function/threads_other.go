//go:build !linux

package function

import "time"

// measuresCores returns false, because this system does not report how long a thread has waited for a core.
var measuresCores = func() bool { return false }

func isRunnable(int) bool { return false }

func readCoreUse(int) coreUse { return coreUse{at: time.Now()} }
