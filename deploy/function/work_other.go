//go:build !linux

package function

// workOf returns nil, because this system does not tell how long a process has waited for a CPU.
func workOf(int) *Work { return nil }
