// Package relay passes data between two connections.
package relay

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// Both copies data in both directions until both sides have finished, or until neither has sent anything
// for the idle time; 0 means no idle timeout. in reads from the client, and may have buffered data. When
// one side has finished sending, the other can still respond. The caller must close both connections.
func Both(client net.Conn, in io.Reader, server net.Conn, idle time.Duration) {
	var both sync.WaitGroup
	both.Go(func() { pump(server, client, in, idle) })
	both.Go(func() { pump(client, server, server, idle) })
	both.Wait()
}

var buffers = sync.Pool{New: func() any { b := make([]byte, 32<<10); return &b }}

// pump copies in one direction. At the end of the data it closes only that direction.
func pump(to, from net.Conn, r io.Reader, idle time.Duration) {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	for {
		if idle > 0 {
			// Data in one direction keeps the other one open, too.
			end := time.Now().Add(idle)
			from.SetReadDeadline(end)
			to.SetReadDeadline(end)
		}
		n, err := r.Read(*buf)
		if n > 0 {
			if idle > 0 {
				to.SetWriteDeadline(time.Now().Add(idle))
			}
			if _, werr := to.Write((*buf)[:n]); werr != nil {
				err = werr
			}
		}
		if err == nil {
			continue
		}
		half, ok := to.(interface{ CloseWrite() error })
		if errors.Is(err, io.EOF) && ok && half.CloseWrite() == nil {
			return
		}
		// The connection failed, so close both directions.
		to.Close()
		from.Close()
		return
	}
}
