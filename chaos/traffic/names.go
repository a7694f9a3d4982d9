package traffic

import (
	"context"
	"slices"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/chaos/history"
)

// NameServer is an authoritative name server or a resolver.
type NameServer struct {
	// ID is the name under which Postern reports the server, such as dns1-ns2.
	ID      string
	Address string
	// ServesClient is true for a resolver that the measured client uses.
	ServesClient bool
	// Dial opens a connection to Address. It may return a TCP connection although UDP was requested.
	Dial Dialer
}

// queryTimeout is how long Resolve waits for an answer.
const queryTimeout = 2 * time.Second

// Resolve asks the server for the IPv4 addresses of a name, and returns the result without its times.
// SERVFAIL counts as a failure, because it says nothing about the name.
func (s NameServer) Resolve(ctx context.Context, name string) history.Line {
	return s.resolve(ctx, name, dns.TypeA)
}

// ResolveIPv6 is like Resolve for the IPv6 addresses.
func (s NameServer) ResolveIPv6(ctx context.Context, name string) history.Line {
	return s.resolve(ctx, name, dns.TypeAAAA)
}

func (s NameServer) resolve(ctx context.Context, name string, recordType uint16) history.Line {
	line := history.Line{Kind: history.Resolve, Target: s.ID, Key: name, IPv6: recordType == dns.TypeAAAA, Outcome: history.Failed}
	answer, err := s.exchange(ctx, new(dns.Msg).SetQuestion(dns.Fqdn(name), recordType))
	if err != nil {
		line.Error = err.Error()
		return line
	}
	if answer.Rcode == dns.RcodeServerFailure {
		line.Error = "the answer is SERVFAIL"
		return line
	}
	line.Outcome = history.OK
	line.Code = dns.RcodeToString[answer.Rcode]
	for _, record := range answer.Answer {
		if record.Header().Rrtype == recordType {
			line.Values = append(line.Values, dns.Field(record, 1))
			line.TTL = record.Header().Ttl
		}
	}
	if slices.Sort(line.Values); len(line.Values) > 0 {
		line.Value = line.Values[0]
	}
	return line
}

func (s NameServer) exchange(ctx context.Context, query *dns.Msg) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	conn, err := s.Dial(ctx, "udp", s.Address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	client := dns.Client{Timeout: queryTimeout}
	answer, _, err := client.ExchangeWithConnContext(ctx, query.SetEdns0(dns.DefaultMsgSize, false), &dns.Conn{Conn: conn})
	return answer, err
}
