package netx

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"syscall"
)

// AddCommand returns the command that adds a loopback address to this machine. On Linux the command adds
// all of 127/8.
func AddCommand(address netip.Addr) string {
	if runtime.GOOS == "linux" {
		return "sudo ip address add 127.0.0.1/8 dev lo"
	}
	return fmt.Sprintf("sudo ifconfig lo0 alias %s", address)
}

// Missing adds advice to err if err means that this machine lacks the address to listen on, and otherwise
// returns err unchanged. instead is the advice for a non-loopback address. Host provides every loopback
// address.
func Missing(address netip.Addr, err error, instead string) error {
	if !errors.Is(err, syscall.EADDRNOTAVAIL) {
		return err
	}
	return fmt.Errorf("this machine does not have the address %s: %s", address, instead)
}
