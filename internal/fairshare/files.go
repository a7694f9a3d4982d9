package fairshare

// maxFiles bounds the memory of connections on systems that allow nearly any number of open files.
const maxFiles = 40_000

// Files counts the sockets and temporary files of requests. The operating system limits them for the whole process,
// which may run several edges.
var Files = &Limit{
	Resource: Resource{Name: "open_files", Problem: "the edge's open files: look for a backend that hangs, or raise ulimit -n"},
	Size:     filesForRequests(),
}

// filesForRequests leaves a sixteenth for listeners, idle connections to backends, and the process's other work.
func filesForRequests() int64 {
	allowed, known := SystemFileLimit()
	if !known {
		return maxFiles
	}
	return int64(min(allowed-allowed/16, maxFiles))
}
