package function

import (
	"bytes"
	"os"
	"strconv"
)

// memoryUsage returns the peak memory use of a process, in bytes.
func memoryUsage(pid int) int64 { return sizeIn(processStatus(pid), "VmHWM:") }

// allocatedMemory is memoryUsage without mapped files, such as the interpreter, which a system drops if memory is short.
func allocatedMemory(pid int) int64 {
	status := processStatus(pid)
	return sizeIn(status, "VmHWM:") - sizeIn(status, "RssFile:")
}

// processStatus returns nil if the process has exited.
func processStatus(pid int) []byte {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/status")
	return status
}

// sizeIn returns a field of a process's status in bytes, or 0 if the field is missing.
func sizeIn(status []byte, field string) int64 {
	_, size, _ := bytes.Cut(status, []byte(field))
	size, _, _ = bytes.Cut(size, []byte(" kB"))
	kB, _ := strconv.ParseInt(string(bytes.TrimSpace(size)), 10, 64)
	return kB << 10
}
