package netx

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"strings"
)

// ListeningSocket is a TCP socket of this machine that accepts connections.
type ListeningSocket struct {
	At netip.AddrPort
	// Inode identifies the socket among the files of processes.
	Inode string
}

// ListeningSockets returns the listening sockets of all programs in this process's network stack. Unlike a
// probe connection, this is invisible to those programs. It works only on Linux.
func ListeningSockets() ([]ListeningSocket, error) {
	all, err := readTable("/proc/self/net/tcp")
	if err != nil {
		return nil, err
	}
	v6, err := readTable("/proc/self/net/tcp6")
	// A missing file is not an error, because a system without IPv6 has no table for it.
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return append(all, v6...), nil
}

func readTable(file string) ([]ListeningSocket, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return parseTable(f)
}

// parseTable parses the kernel's table of TCP sockets, in which listening sockets come first.
func parseTable(table io.Reader) (all []ListeningSocket, err error) {
	const listening = "0A"
	lines := bufio.NewScanner(table)
	// Skip the table's heading.
	lines.Scan()
	for lines.Scan() {
		columns := strings.Fields(lines.Text())
		if len(columns) < 10 || columns[3] != listening {
			break
		}
		if a, ok := kernelAddress(columns[1]); ok {
			all = append(all, ListeningSocket{a, columns[9]})
		}
	}
	return all, lines.Err()
}

// kernelAddress parses an address like 0100007F:01BB. Each group of four address bytes is in the machine's
// byte order, and the port is big-endian.
func kernelAddress(text string) (netip.AddrPort, bool) {
	host, port, _ := strings.Cut(text, ":")
	b, err := hex.DecodeString(host + port)
	if err != nil || len(b) != 6 && len(b) != 18 {
		return netip.AddrPort{}, false
	}
	ip := b[:len(b)-2]
	for i := 0; i < len(ip); i += 4 {
		binary.BigEndian.PutUint32(ip[i:], binary.NativeEndian.Uint32(ip[i:]))
	}
	a, _ := netip.AddrFromSlice(ip)
	return netip.AddrPortFrom(a.Unmap(), binary.BigEndian.Uint16(b[len(b)-2:])), true
}
