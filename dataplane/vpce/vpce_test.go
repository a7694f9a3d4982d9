package vpce

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/pires/go-proxyproto"
)

// fake is a Directory with one endpoint at one address.
type fake struct {
	at     netip.Addr
	id     string
	admits func(netip.Addr) bool
	late   bool
}

func (f *fake) ByAddress(local netip.Addr) (string, Endpoint) {
	if local != f.at {
		return "", nil
	}
	return f.id, f
}

func (f *fake) ByID(id string) []Endpoint {
	if id != f.id {
		return nil
	}
	return []Endpoint{f}
}

func (f *fake) Admit(remote netip.AddrPort) (netip.Addr, bool) {
	source := netip.MustParseAddr("10.0.0.9")
	return source, remote.Addr() == netip.MustParseAddr("127.0.0.1") && f.admits(source)
}
func (f *fake) Admits(a netip.AddrPort) bool { return f.admits(a.Addr()) }
func (f *fake) Accepts() bool                { return !f.late }
func (f *fake) VPC() string                  { return "vpc-1" }
func (f *fake) Interface() netip.Addr        { return netip.MustParseAddr("10.0.0.1") }

func listen(t *testing.T, change func(*Config)) (*Listener, *Silence) {
	t.Helper()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { inner.Close() })
	silence := &Silence{}
	cfg := Config{
		Directory: &fake{at: netip.MustParseAddr("127.0.0.1"), id: "vpce-1", admits: func(netip.Addr) bool { return true }},
		Silence:   silence,
	}
	if change != nil {
		change(&cfg)
	}
	return Listen(inner, cfg), silence
}

func dial(t *testing.T, l net.Listener, first string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_, _ = io.WriteString(c, first)
	return c
}

func TestArrivalOfADirectConnection(t *testing.T) {
	l, _ := listen(t, nil)
	dial(t, l, "hello")
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	want := Arrival{Endpoint: "vpce-1", VPC: "vpc-1", Source: netip.MustParseAddr("10.0.0.9"), Interface: netip.MustParseAddr("10.0.0.1")}
	if got := conn.(*Conn).Arrival(); got == nil || *got != want {
		t.Errorf("arrival %+v", got)
	}
	buf := make([]byte, 5)
	if _, err := io.ReadFull(conn, buf); err != nil || string(buf) != "hello" {
		t.Errorf("read %q, %v", buf, err)
	}
}

// An interface that is not ready yet does not respond, as if the packets had been dropped.
func TestLateInterfaceIsSilent(t *testing.T) {
	f := &fake{at: netip.MustParseAddr("127.0.0.1"), id: "vpce-1", admits: func(netip.Addr) bool { return true }, late: true}
	l, _ := listen(t, func(c *Config) { c.Directory = f })
	if _, ok := l.Arrival(netip.MustParseAddrPort("127.0.0.1:40000"), f.at); ok {
		t.Error("a late interface takes a connection")
	}
	f.late = false
	if _, ok := l.Arrival(netip.MustParseAddrPort("127.0.0.1:40000"), f.at); !ok {
		t.Error("once it is not late any more, it takes none")
	}
}

func TestHeaderOfATrustedPeer(t *testing.T) {
	trust := func(c *Config) { c.Trusted = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }
	l, silence := listen(t, trust)
	good := header(t, "10.9.9.9", "vpce-1")
	dial(t, l, good+"hello")
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.(*Conn).Arrival() != nil {
		t.Error("the arrival is known before the header was read")
	}
	buf := make([]byte, 5)
	if _, err := io.ReadFull(conn, buf); err != nil || string(buf) != "hello" {
		t.Errorf("read %q, %v", buf, err)
	}
	want := Arrival{Endpoint: "vpce-1", VPC: "vpc-1", Source: netip.MustParseAddr("10.9.9.9"), Interface: netip.MustParseAddr("10.0.0.1")}
	if got := conn.(*Conn).Arrival(); got == nil || *got != want {
		t.Errorf("arrival %+v", got)
	}

	// On an endpoint's interface, send a header without an endpoint, and then a header with an unknown
	// endpoint.
	for n, first := range []string{header(t, "10.9.9.9", ""), header(t, "10.9.9.9", "vpce-2")} {
		dial(t, l, first)
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Read(buf); !errors.Is(err, ErrNotAdmitted) {
			t.Errorf("read: %v", err)
		}
		if _, err := conn.Write(buf); !errors.Is(err, ErrNotAdmitted) {
			t.Errorf("write: %v", err)
		}
		conn.Close()
		if silence.Len() != n+1 {
			t.Errorf("silence holds %d", silence.Len())
		}
	}
}

// If a load balancer's header names no endpoint, the address identifies the endpoint.
func TestAddressOfATrustedPeer(t *testing.T) {
	l, _ := listen(t, func(c *Config) {
		c.Trusted = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		c.Directory = &fake{at: netip.MustParseAddr("10.0.0.1"), id: "vpce-1", admits: func(a netip.Addr) bool { return a == netip.MustParseAddr("10.9.9.9") }}
		c.Public = true
	})
	for _, first := range []string{header(t, "10.9.9.9", ""), "PROXY TCP4 10.9.9.9 10.0.0.1 1234 443\r\n"} {
		dial(t, l, first+"hello")
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, 5)); err != nil {
			t.Error(err)
		}
		want := Arrival{Endpoint: "vpce-1", VPC: "vpc-1", Source: netip.MustParseAddr("10.9.9.9"), Interface: netip.MustParseAddr("10.0.0.1")}
		if got := conn.(*Conn).Arrival(); got == nil || *got != want {
			t.Errorf("arrival %+v", got)
		}
		conn.Close()
	}
	dial(t, l, header(t, "10.9.9.8", ""))
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 5)); !errors.Is(err, ErrNotAdmitted) {
		t.Errorf("a client that the endpoint does not admit: %v", err)
	}
}

func TestSilenceEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Silence
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- s.Run(ctx) }()
		ours, theirs := net.Pipe()
		s.Take(ours)
		time.Sleep(silenceLife - 2*time.Second)
		theirs.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := theirs.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("before its time: %v", err)
		}
		theirs.SetReadDeadline(time.Time{})
		if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after its time: %v", err)
		}
		ours, theirs = net.Pipe()
		s.Take(ours)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("after the end: %v", err)
		}
		ours, theirs = net.Pipe()
		s.Take(ours)
		if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("taken after the end: %v", err)
		}
	})
}

func TestSilenceIsBounded(t *testing.T) {
	var s Silence
	first, theirs := net.Pipe()
	s.Take(first)
	for range silenceMax {
		c, _ := net.Pipe()
		s.Take(c)
	}
	if s.Len() != silenceMax {
		t.Errorf("holds %d", s.Len())
	}
	if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest is still open: %v", err)
	}
}

func header(t testing.TB, source, endpoint string) string {
	t.Helper()
	h := &proxyproto.Header{
		Version: 2, Command: proxyproto.PROXY, TransportProtocol: proxyproto.TCPv4,
		SourceAddr:      &net.TCPAddr{IP: net.ParseIP(source), Port: 1234},
		DestinationAddr: &net.TCPAddr{IP: net.ParseIP("10.0.0.1"), Port: 443},
	}
	if endpoint != "" {
		if err := h.SetTLVs([]proxyproto.TLV{{Type: 0xEA, Value: append([]byte{1}, endpoint...)}}); err != nil {
			t.Fatal(err)
		}
	}
	b, err := h.Format()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// v2 builds a header of version 2 from its parts.
func v2(command, family byte, addresses string, tlvs ...string) string {
	rest := addresses + strings.Join(tlvs, "")
	b := slices.Concat(proxyproto.SIGV2, []byte{command, family})
	return string(binary.BigEndian.AppendUint16(b, uint16(len(rest)))) + rest
}

func tlv(kind byte, value string) string {
	return string(binary.BigEndian.AppendUint16([]byte{kind}, uint16(len(value)))) + value
}

// summed fills in the checksum of a header whose last field is the checksum field.
func summed(header string) string {
	b := []byte(header)
	binary.BigEndian.PutUint32(b[len(b)-4:], crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
	return string(b)
}

// TestHeaders covers the headers that load balancers send.
func TestHeaders(t *testing.T) {
	const (
		tcp4 = "\x0a\x09\x09\x09" + "\x0a\x00\x00\x01" + "\x04\xd2\x01\xbb"
		none = "\x00\x00\x00\x00"
	)
	tcp6 := "\xfd" + strings.Repeat("\x00", 14) + "\x09" + "\xfd" + strings.Repeat("\x00", 14) + "\x01" + "\x04\xd2\x01\xbb"
	client := proxied{source: netip.MustParseAddr("10.9.9.9"), called: netip.MustParseAddr("10.0.0.1")}
	viaEndpoint := proxied{source: client.source, called: client.called, endpoint: "vpce-1"}
	client6 := proxied{source: netip.MustParseAddr("fd00::9"), called: netip.MustParseAddr("fd00::1")}
	own := proxied{own: true}
	tests := []struct {
		name, header string
		want         proxied
		err          string
	}{
		{"version 1, IPv4", "PROXY TCP4 10.9.9.9 10.0.0.1 1234 443\r\n", client, ""},
		{"version 1, IPv6", "PROXY TCP6 fd00::9 fd00::1 1234 443\r\n", client6, ""},
		{"version 1, unknown", "PROXY UNKNOWN\r\n", own, ""},
		{"version 1, unknown with addresses", "PROXY UNKNOWN fd00::9 fd00::1 1234 443\r\n", own, ""},
		{"IPv4", v2(0x21, 0x11, tcp4), client, ""},
		{"IPv6", v2(0x21, 0x21, tcp6), client6, ""},
		{"IPv4 written as IPv6", v2(0x21, 0x21, strings.Repeat("\x00", 10)+"\xff\xff\x0a\x09\x09\x09"+tcp6[16:]), proxied{source: client.source, called: client6.called}, ""},
		{"health check", v2(0x20, 0x00, ""), own, ""},
		{"health check with addresses", v2(0x20, 0x11, tcp4), own, ""},
		{"health check without the addresses of its family", v2(0x20, 0x11, ""), own, ""},
		{"health check with a checksum", summed(v2(0x20, 0x00, "", tlv(0x03, none))), own, ""},
		{"client without an address", v2(0x21, 0x00, "", tlv(0x02, "example.com")), own, ""},
		{"client of a Unix socket", v2(0x21, 0x31, strings.Repeat("\x00", 216)), own, ""},
		{"endpoint, padding and checksum", summed(v2(0x21, 0x11, tcp4, tlv(0xea, "\x01vpce-1"), tlv(0x04, "\x00\x00"), tlv(0x03, none))), viaEndpoint, ""},
		{"TLS details of the client", v2(0x21, 0x11, tcp4, tlv(0x01, "h2"), tlv(0x20, "\x01\x00\x00\x00\x00"+tlv(0x21, "TLSv1.3")+tlv(0x22, "client")), tlv(0x05, "id")), client, ""},
		{"wrong checksum", v2(0x21, 0x11, tcp4, tlv(0x03, "\x01\x02\x03\x04")), proxied{}, "wrong checksum"},
		{"wrong checksum of a health check", v2(0x20, 0x00, "", tlv(0x03, "\x01\x02\x03\x04")), proxied{}, "wrong checksum"},
		{"two endpoints", v2(0x21, 0x11, tcp4, tlv(0xea, "\x01vpce-1"), tlv(0xea, "\x01vpce-2")), proxied{}, "invalid endpoint"},
		{"no header", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\x00", proxied{}, "no PROXY header"},
		{"line without an end", "PROXY TCP4 " + strings.Repeat("1", 200), proxied{}, "no end"},
		{"too long", v2(0x21, 0x11, tcp4, tlv(0x04, strings.Repeat("\x00", headerSize))), proxied{}, "at most 4096"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			text := test.header + "hello"
			for how, source := range map[string]io.Reader{"at once": strings.NewReader(text), "byte by byte": iotest.OneByteReader(strings.NewReader(text))} {
				r := bufio.NewReaderSize(source, headerSize)
				got, err := readHeader(r)
				if test.err != "" {
					if err == nil || !strings.Contains(err.Error(), test.err) {
						t.Errorf("%s: got %+v, %v; want an error with %q", how, got, err, test.err)
					}
					continue
				}
				rest, _ := io.ReadAll(r)
				if err != nil || got != test.want || string(rest) != "hello" {
					t.Errorf("%s: got %+v, %v, followed by %q; want %+v", how, got, err, rest, test.want)
				}
			}
		})
	}
}

// A health check is the load balancer's own connection, so its own addresses determine whether it is
// admitted.
func TestHealthCheckOfATrustedPeer(t *testing.T) {
	trust := func(c *Config) { c.Trusted = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }
	loopback := netip.MustParseAddr("127.0.0.1")
	buf := make([]byte, 5)
	for _, public := range []bool{false, true} {
		l, _ := listen(t, func(c *Config) { trust(c); c.Public = public })
		dial(t, l, v2(0x20, 0x00, "")+"hello")
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.ReadFull(conn, buf); err != nil || string(buf) != "hello" {
			t.Errorf("read %q, %v", buf, err)
		}
		want := Arrival{Source: loopback}
		if !public {
			want = Arrival{Endpoint: "vpce-1", VPC: "vpc-1", Source: netip.MustParseAddr("10.0.0.9"), Interface: netip.MustParseAddr("10.0.0.1")}
		}
		if got := conn.(*Conn).Arrival(); got == nil || *got != want {
			t.Errorf("public %v: arrival %+v, want %+v", public, got, want)
		}
	}
	refuse := &fake{at: loopback, id: "vpce-1", admits: func(netip.Addr) bool { return false }}
	l, _ := listen(t, func(c *Config) { trust(c); c.Directory = refuse })
	dial(t, l, v2(0x20, 0x00, "")+"hello")
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(buf); !errors.Is(err, ErrNotAdmitted) {
		t.Errorf("not admitted by a security group: read: %v", err)
	}
}

// FuzzHeader fuzzes the parsing of PROXY headers. An accepted header must begin as the protocol specifies,
// and must either name a source or defer to the connection's source.
func FuzzHeader(f *testing.F) {
	good := header(f, "10.9.9.9", "vpce-01d622316a7df47f9")
	f.Add([]byte(good))
	f.Add([]byte(good + "\x16\x03\x01"))
	f.Add([]byte(header(f, "10.9.9.9", "")))
	f.Add([]byte("PROXY TCP4 10.9.9.9 10.0.0.1 1 443\r\n"))
	f.Add([]byte(string(proxyproto.SIGV2) + "\x20\x00\x00\x00"))
	f.Add([]byte(string(proxyproto.SIGV2) + "\x21\x21\x00\x24" + good))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := bufio.NewReaderSize(bytes.NewReader(data), headerSize)
		p, err := readHeader(r)
		if err != nil {
			return
		}
		if p.own == p.source.IsValid() || !bytes.HasPrefix(data, proxyproto.SIGV2) && !bytes.HasPrefix(data, []byte("PROXY ")) {
			t.Errorf("accepted %+v", p)
		}
	})
}

// zonal is an endpoint with several network interfaces, of which only one admits clients.
type zonal struct {
	*fake
	address, up netip.Addr
}

func (z zonal) Interface() netip.Addr      { return z.address }
func (z zonal) Admits(netip.AddrPort) bool { return z.address == z.up }

func (z zonal) ByID(string) []Endpoint {
	return []Endpoint{zonal{z.fake, z.up.Prev(), z.up}, zonal{z.fake, z.up, z.up}}
}

// A header with an endpoint's ID must meet the same rules as a header with its address.
func TestHeaderWithAnIDUsesAnInterface(t *testing.T) {
	up := netip.MustParseAddr("10.0.0.2")
	l := Listen(nil, Config{Directory: zonal{fake: &fake{}, up: up}})
	for called, want := range map[netip.Addr]bool{up: true, up.Prev(): false, netip.MustParseAddr("192.0.2.1"): true} {
		a, ok := l.proxiedArrival(proxied{endpoint: "vpce-1", called: called}, 40000)
		if ok != want || ok && a.Interface != up {
			t.Errorf("a header for %s arrives as %+v, want admitted = %t at %s", called, a, want, up)
		}
	}
}
