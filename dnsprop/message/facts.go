package message

import (
	"net/netip"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/rdata"
)

// Facts holds the data about a name from which an authority or resolver builds its response. The TTLs are
// those that the client receives.
type Facts struct {
	// Apex is the name of the zone that contains the name.
	Apex string
	// Exists is false if the response is NXDOMAIN.
	Exists bool
	// Addresses holds the name's A records, and Data holds its records of another type, without owner names
	// and TTLs. If the name exists and both are empty, the response is NODATA.
	Addresses []netip.Addr
	Data      []dns.RR
	TTL       uint32
	// Others is true if the name has records of any type.
	Others bool
	// The fields of the SOA record. A negative answer may be cached for the smaller of
	// its TTL and its minimum (RFC 2308, 5).
	Serial          uint32
	SOATTL, Minimum uint32
	// Hosted is the SOA record of a user's hosted zone, and is sent with only its serial replaced. For an
	// NS query in such a zone, the NS records are in Data.
	Hosted *dns.SOA
}

// Reply builds the response to q from f: the matching records, NODATA or NXDOMAIN. shuffle, which works
// like rand.Shuffle, sets the order of the records.
func (f Facts) Reply(q Query, shuffle func(n int, swap func(i, j int))) Reply {
	if !f.Exists {
		return Reply{Rcode: dns.RcodeNameError, Authority: []dns.RR{f.SOA(f.Apex)}}
	}
	apex := q.Key == f.Apex && f.Hosted == nil
	switch {
	case q.Type == dns.TypeA && len(f.Addresses) > 0, len(f.Data) > 0 && f.Data[0].Header().Rrtype == q.Type:
		rrs := f.Records(q.Name)
		shuffle(len(rrs), func(i, j int) { rrs[i], rrs[j] = rrs[j], rrs[i] })
		return Reply{Answer: rrs}
	case q.Type == dns.TypeSOA && apex:
		return Reply{Answer: []dns.RR{f.SOA(q.Name)}}
	case q.Type == dns.TypeNS && apex:
		return Reply{Answer: f.NS(q.Name)}
	case q.Type == dns.TypeANY && (apex || f.Others || len(f.Addresses) > 0):
		// Answer ANY with one small record, so that a spoofed query can't be used for amplification (RFC
		// 8482).
		return Reply{Answer: []dns.RR{&dns.HINFO{
			Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeHINFO, Class: dns.ClassINET, Ttl: f.TTL},
			Cpu: "RFC8482",
		}}}
	}
	return Reply{Authority: []dns.RR{f.SOA(f.Apex)}}
}

// Records returns the addresses or Data as records, in order.
func (f Facts) Records(owner string) []dns.RR {
	if len(f.Data) == 0 {
		return f.A(owner)
	}
	rrs := make([]dns.RR, len(f.Data))
	for i, rr := range f.Data {
		rrs[i] = dns.Copy(rr)
		rrs[i].Header().Name, rrs[i].Header().Ttl = owner, f.TTL
		if soa, is := rrs[i].(*dns.SOA); is {
			soa.Serial = f.Serial
		}
	}
	return rrs
}

// A returns the addresses as records, in order.
func (f Facts) A(owner string) []dns.RR {
	rrs := make([]dns.RR, len(f.Addresses))
	for i, addr := range f.Addresses {
		rrs[i] = &dns.A{
			Hdr: dns.RR_Header{Name: owner, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: f.TTL},
			A:   addr.AsSlice(),
		}
	}
	return rrs
}

// SOA returns the SOA record. In Postern's own zones it has the timers of a Route 53
// zone, except for the minimum, which the profile sets.
func (f Facts) SOA(owner string) dns.RR {
	if f.Hosted != nil {
		soa := *f.Hosted
		soa.Hdr.Name = owner
		soa.Hdr.Ttl = f.SOATTL
		soa.Serial = f.Serial
		return &soa
	}
	soa := ownSOA
	soa.Hdr = dns.RR_Header{Name: owner, Rrtype: dns.TypeSOA, Class: dns.ClassINET, Ttl: f.SOATTL}
	soa.Serial, soa.Minttl = f.Serial, f.Minimum
	return &soa
}

// ownSOA holds the fields that the SOA records of Postern's own zones have in common.
var ownSOA = dns.SOA{Ns: rdata.NameServer(0), Mbox: rdata.Hostmaster, Refresh: 7200, Retry: 900, Expire: 1209600}

// NS returns the records that name the four authorities.
func (f Facts) NS(owner string) []dns.RR {
	rrs := make([]dns.RR, rdata.NameServers)
	for i := range rrs {
		rrs[i] = &dns.NS{
			Hdr: dns.RR_Header{Name: owner, Rrtype: dns.TypeNS, Class: dns.ClassINET, Ttl: f.SOATTL},
			Ns:  rdata.NameServer(i),
		}
	}
	return rrs
}
