package cluster

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"
)

// maxAppendBytes limits the total size of the entries in one message, unless a single entry is larger.
// Heartbeats share the link, so a message must not occupy even a slow link for long.
const maxAppendBytes = 1 << 20

// minAppendBytes is the size below which a timeout is not blamed on the message's size.
const minAppendBytes = 4 << 10

// messageLimit is the size of the entries that a peer's link carries within the transport's timeout. The zero value
// stands for maxAppendBytes.
type messageLimit int

func (l messageLimit) bytes() int { return cmp.Or(int(l), maxAppendBytes) }

// after returns the limit that follows from a message with entries of that size. roundTrip is the part of its duration that a
// smaller message would not have saved.
func (l messageLimit) after(size int, took, roundTrip time.Duration, err error) messageLimit {
	switch {
	case err == nil:
		// Aim at a duration that no timeout ends. Grow a little even beyond it, because a slow disk may have taken the time.
		growth := max(float64(minTransportTimeout)/float64(max(took-roundTrip, took/4, 1)), 1.125)
		return messageLimit(max(l.bytes(), int(min(growth*float64(size), maxAppendBytes))))
	case took >= minTransportTimeout && size > minAppendBytes:
		return messageLimit(min(max(size/16, minAppendBytes), l.bytes()))
	}
	return l
}

func entriesBytes(entries []*raft.Log) (size int) {
	for _, entry := range entries {
		size += entryBytes(entry)
	}
	return size
}
