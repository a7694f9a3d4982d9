package vpce

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"net/netip"
	"strings"

	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"
)

// headerSize is the maximum size of a PROXY header, in bytes. It has room for
// everything that load balancers add.
const headerSize = 4096

// startSize is the size of the fixed part of a version 2 header: signature, command, family and length of
// the rest.
const startSize = 16

// proxied holds what a trusted proxy said about a connection in its PROXY protocol header.
type proxied struct {
	// own is true if the peer connects on its own behalf, for example for a health check, or does not know
	// the client's address. The connection's own addresses are then used.
	own    bool
	source netip.Addr
	// called is the destination address in the header: the address that the client connected to.
	called netip.Addr
	// endpoint is the VPC endpoint ID from the header, if there is one.
	endpoint string
}

var errNoProxyHeader = errors.New("trusted peer sent no PROXY header")

// readHeader reads a header of the PROXY protocol
// (haproxy.org/download/3.2/doc/proxy-protocol.txt), version 1 or 2, and the id of
// the VPC endpoint, which AWS's load balancers put into TLV 0xEA, subtype 1, of
// version 2. A missing header is an error: the address of a trusted peer says
// nothing about the client.
func readHeader(r *bufio.Reader) (proxied, error) {
	start, err := r.Peek(len(proxyproto.SIGV2))
	if err != nil {
		return proxied{}, fmt.Errorf("read PROXY header: %w", err)
	}
	switch {
	case string(start) == string(proxyproto.SIGV2):
		if own, err := checkVersion2(r); own || err != nil {
			return proxied{own: own}, err
		}
	case !strings.HasPrefix(string(start), "PROXY "):
		return proxied{}, errNoProxyHeader
	default:
		if err := awaitLine(r); err != nil {
			return proxied{}, err
		}
	}
	h, err := proxyproto.Read(r)
	if err != nil {
		return proxied{}, fmt.Errorf("read PROXY header: %w", err)
	}
	tcp, ok := h.SourceAddr.(*net.TCPAddr)
	if h.Command.IsLocal() || h.TransportProtocol.IsUnix() {
		return proxied{own: true}, nil
	}
	if !ok {
		return proxied{}, fmt.Errorf("PROXY header with a source of type %T", h.SourceAddr)
	}
	source, ok := netip.AddrFromSlice(tcp.IP)
	if !ok {
		return proxied{}, errors.New("PROXY header without a source address")
	}
	tlvs, err := h.TLVs()
	if err != nil {
		return proxied{}, fmt.Errorf("read PROXY header: %w", err)
	}
	p := proxied{source: source.Unmap(), called: addrOf(h.DestinationAddr).Addr()}
	for _, tlv := range tlvs {
		if !tlvparse.IsAWSVPCEndpointID(tlv) {
			continue
		}
		id, err := tlvparse.AWSVPCEndpointID(tlv)
		if err != nil || id == "" || p.endpoint != "" {
			return proxied{}, errors.New("PROXY header with an invalid endpoint id")
		}
		p.endpoint = id
	}
	return p, nil
}

// maxLine is the maximum size of a header of version 1.
const maxLine = 107

// awaitLine waits until the whole line of a version 1 PROXY header has arrived. The proxyproto library
// rejects a header that arrives in several TCP segments.
func awaitLine(r *bufio.Reader) error {
	for n := len(proxyproto.SIGV2); n <= maxLine; n++ {
		line, err := r.Peek(n)
		if err != nil {
			return fmt.Errorf("read PROXY header: %w", err)
		}
		if line[n-1] == '\n' {
			return nil
		}
	}
	return fmt.Errorf("PROXY header of version 1 has no end within %d bytes", maxLine)
}

const (
	commandProxy   = 0x21
	unknownAddress = 0x00 // AF_UNSPEC
)

// checkVersion2 checks the size and checksum of a version 2 PROXY header. If the header has no usable
// client address, as for a Unix socket, checkVersion2 consumes it and returns true, so that the
// connection's own addresses are used. The specification allows that for version 2 and requires it for
// version 1, but the proxyproto library would reject such a header.
func checkVersion2(r *bufio.Reader) (own bool, err error) {
	start, err := r.Peek(startSize)
	if err != nil {
		return false, fmt.Errorf("read PROXY header: %w", err)
	}
	size := startSize + int(binary.BigEndian.Uint16(start[14:]))
	if size > headerSize {
		return false, fmt.Errorf("PROXY header has %d bytes, must have at most %d", size, headerSize)
	}
	whole, err := r.Peek(size)
	if err != nil {
		return false, fmt.Errorf("read PROXY header: %w", err)
	}
	if err := checkSum(whole); err != nil {
		return false, err
	}
	if whole[12] == commandProxy && whole[13] == unknownAddress {
		_, err = r.Discard(size)
		return true, err
	}
	return false, nil
}

// addressSize holds the size of the address block in a version 2 PROXY header, in bytes. It is indexed by
// the upper four bits of the header's family byte: unspecified, IPv4, IPv6, Unix.
var addressSize = [...]int{0, 12, 36, 216}

// checkSum verifies the CRC-32C of a header that has one. It covers the whole header,
// with zeros in place of the sum.
func checkSum(header []byte) error {
	family := int(header[13] >> 4)
	if family >= len(addressSize) || startSize+addressSize[family] > len(header) {
		// The header is malformed. Leave it to the proxyproto library to accept or reject it.
		return nil
	}
	for rest := header[startSize+addressSize[family]:]; len(rest) >= 3; {
		size := int(binary.BigEndian.Uint16(rest[1:]))
		if 3+size > len(rest) {
			return nil
		}
		if proxyproto.PP2Type(rest[0]) != proxyproto.PP2_TYPE_CRC32C {
			rest = rest[3+size:]
			continue
		}
		if size != crc32.Size {
			return fmt.Errorf("PROXY header with a checksum of %d bytes", size)
		}
		table := crc32.MakeTable(crc32.Castagnoli)
		before := header[:len(header)-len(rest)+3]
		sum := crc32.Update(0, table, before)
		sum = crc32.Update(sum, table, make([]byte, crc32.Size))
		sum = crc32.Update(sum, table, rest[3+size:])
		if sum != binary.BigEndian.Uint32(rest[3:]) {
			return errors.New("PROXY header with a wrong checksum")
		}
		return nil
	}
	return nil
}
