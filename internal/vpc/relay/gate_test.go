package relay

import (
	"net"
	"testing"
	"testing/synctest"
)

func TestGateHoldsEverythingButReportsOnlyData(t *testing.T) {
	read := func(c net.Conn) { _, _ = c.Read(make([]byte, 1)) }
	write := func(c net.Conn) { c.Write([]byte("a")) }
	for name, c := range map[string]struct {
		near, far func(net.Conn)
		isData    bool
	}{
		"a request":        {write, read, true},
		"an answer":        {read, write, true},
		"the client's end": {func(c net.Conn) { c.(*guardedConn).CloseWrite() }, read, false},
		"the server's end": {read, func(c net.Conn) { c.Close() }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var isReported, hasPassed bool
			gate := Gate{OnHold: func() { isReported = true }}
			gate.Set(true)
			near, far := net.Pipe()
			go c.far(far)
			go func() {
				c.near(gate.Guard(near, nil, nil))
				hasPassed = true
			}()
			synctest.Wait()
			if hasPassed || isReported != c.isData || gate.IsHolding() != c.isData {
				t.Errorf("%s: passed %t, reported %t, holding %t", name, hasPassed, isReported, gate.IsHolding())
			}
			gate.Set(false)
			synctest.Wait()
			if !hasPassed || gate.IsHolding() {
				t.Errorf("%s: after the gate has opened: passed %t, holding %t", name, hasPassed, gate.IsHolding())
			}
		})
	}
}
