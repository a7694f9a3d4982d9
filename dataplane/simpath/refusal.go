package simpath

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"
)

// On AWS, a connection through a network load balancer comes about only if a target accepts it. A simulated load balancer
// has already accepted the connection when it tries a target. It therefore sends a refusal to a VPC link, which could
// not otherwise tell an unreachable target from a target that closes the connection without a response.

// refusalPrefix can begin neither an HTTP response nor a TLS record.
const refusalPrefix = "\x00postern: no target: "

// Refuse tells the VPC link at the other end of a connection that no target was reached.
func Refuse(conn net.Conn, cause error) {
	conn.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintf(conn, "%s%v", refusalPrefix, cause)
	// Closing with an unread request would reset the connection, and could discard the refusal.
	_, _ = io.Copy(io.Discard, conn)
}

// Refusal returns an error with the cause that was passed to Refuse, if the first bytes of a connection are a refusal.
func Refusal(first []byte) error {
	if cause, found := bytes.CutPrefix(first, []byte(refusalPrefix)); found {
		return fmt.Errorf("the load balancer reached no target: %s", cause)
	}
	return nil
}
