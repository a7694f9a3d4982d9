// Package freeport finds ports for listeners that open later, often in other processes.
//
// All its ports are below the ephemeral range (from 32768 on Linux). The system can assign an ephemeral
// port to an outgoing connection at any moment, and a listener on that port would then fail.
//
// A port stays reserved until the process that found it exits. No other process gets the port from this package, so the
// port is still free when its listener starts, or restarts after a kill.
package freeport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
)

// Closed is an address at which nothing listens, for tests of refused connections. Neither the system nor this package
// assigns its port. The address of a closed listener does not serve that purpose, because the next listener may get it.
const Closed = "127.0.0.1:1"

// Ports holds ports on 127.0.0.1 until Release.
type Ports struct {
	held []io.Closer
}

// Release frees the ports, so that the real listeners can bind them.
func (p *Ports) Release() {
	// A child that another goroutine is starting has copies of the sockets until it runs its program.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	for _, c := range p.held {
		_ = c.Close()
	}
	p.held = nil
}

// Block returns the first of n consecutive ports that are free for TCP and UDP.
func (p *Ports) Block(n int) (int, error) {
	var failed error
	for range maxAttempts {
		start, err := reserved.take(n)
		if err != nil {
			return 0, fmt.Errorf("reserve %d ports: %w", n, err)
		}
		var block Ports
		for port := start; port < start+n; port++ {
			if failed = block.Hold(onLoopback(port)); failed != nil {
				break
			}
		}
		if failed == nil {
			p.held = append(p.held, block.held...)
			return start, nil
		}
		block.Release()
	}
	return 0, fmt.Errorf("find %d free ports: %w", n, failed)
}

// Hold holds an address for TCP and UDP, or reports that it is in use.
func (p *Ports) Hold(address string) error {
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		return errors.Join(err, ln.Close())
	}
	p.held = append(p.held, ln, conn)
	return nil
}

// Address returns a free address on loopback.
func (p *Ports) Address() (string, error) {
	port, err := p.Block(1)
	return onLoopback(port), err
}

// Find returns a port that is free for TCP and UDP on 127.0.0.1.
func Find() (int, error) {
	var p Ports
	defer p.Release()
	return p.Block(1)
}

func onLoopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
