package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

const (
	firstPort = 18000
	lastPort  = 32000
	// rangeSize is the number of ports in a range, including the last one, which marks the range as reserved.
	rangeSize = 32
	// maxRanges limits the ranges of one process, so that a long-lived process leaves ports for the others.
	maxRanges = 32
	// maxAttempts limits the search for a range, and for a block of ports that no program uses.
	maxAttempts = 200
)

// portRange is a range of ports that no other process takes from this package.
type portRange struct {
	first int
	// marker is a socket on the last port of the range. The system closes it when the process exits, and it
	// excludes exactly the processes that share the network, whatever their users and file systems are.
	marker net.PacketConn
}

// reservations holds the ranges of a process. It is safe for concurrent use.
type reservations struct {
	mu sync.Mutex
	// ranges ends with the range from which ports are currently taken.
	ranges []portRange
	// taken counts the ports that have been taken from that range.
	taken int
}

var reserved reservations

// take returns the first of n consecutive reserved ports. It repeats a port only after it has used up maxRanges ranges.
func (r *reservations) take(n int) (int, error) {
	if n >= rangeSize {
		return 0, fmt.Errorf("a block has at most %d ports", rangeSize-1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.ranges) == 0 || r.taken+n >= rangeSize {
		if err := r.startRange(); err != nil {
			return 0, err
		}
	}
	port := r.ranges[len(r.ranges)-1].first + r.taken
	r.taken += n
	return port, nil
}

// startRange continues with a new range, or with the oldest range if the process has reached its limit.
func (r *reservations) startRange() error {
	if len(r.ranges) == maxRanges {
		r.ranges = append(r.ranges[1:], r.ranges[0])
	} else {
		added, err := reserveRange()
		if err != nil {
			return err
		}
		r.ranges = append(r.ranges, added)
	}
	r.taken = 0
	return nil
}

func reserveRange() (r portRange, err error) {
	for range maxAttempts {
		r.first = firstPort + rangeSize*rand.IntN((lastPort-firstPort)/rangeSize)
		r.marker, err = net.ListenPacket("udp", onLoopback(r.first+rangeSize-1))
		if err == nil {
			break
		}
	}
	return r, err
}
