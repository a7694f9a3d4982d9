package message

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"runtime/debug"
	"slices"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/internal/sched"
)

const (
	headerSize = 12
	// maxUDP is the maximum size of a UDP response, in bytes. It is the largest size that avoids IP
	// fragmentation on all network paths (DNS flag day 2020).
	maxUDP = 1232
	// forwardTimeout bounds a forwarded query; stub resolvers give up at 5 s.
	forwardTimeout = 4 * time.Second
)

// Query is a well-formed question of class IN.
type Query struct {
	// Name is spelled as in the query, because clients that randomize its case (0x20) expect it back
	// unchanged.
	Name string
	// Key is the name in lower case, with a trailing dot.
	Key    string
	Type   uint16
	Source netip.Addr
}

// Reply is the answer of an authority or resolver to a query, before it is encoded as a DNS message.
type Reply struct {
	Rcode         int
	Authoritative bool
	// Recursion sets the "recursion available" flag of the response.
	Recursion bool
	Answer    []dns.RR
	Authority []dns.RR
	// Additional is the additional section, without the OPT record.
	Additional []dns.RR
	// Errors add detail to the rcode, for clients that sent an OPT record.
	Errors []ExtendedError
	// Foreign is true if the query is refused because the name is in none of this server's zones. A Handler
	// with a Forward function forwards the query instead. If the CNAMEs in Answer lead to such a name, Next
	// is that name.
	Foreign bool
	Next    string
	// Targets lists the servers to which a name outside this server's zones is forwarded. If it is set,
	// Handler.Forward is not used.
	Targets []Target
	// Rule is the ID of the Resolver rule that has the Targets.
	Rule string
	// Silent means that no response is sent.
	Silent bool
	// Delay is how long a fault holds the response back, on the wall clock.
	Delay time.Duration
}

// Target is a server to which queries are forwarded.
type Target struct {
	// Address has the form IP:port.
	Address string
	// VPC is the VPC whose inbound endpoint has the address, "" if none has.
	VPC string
	// Assigned is true if the address belongs to a simulated resource, such as a network interface. It must
	// not be dialed, because that would reach an unrelated real host.
	Assigned bool
	// Server is the address on this host at which a server in a VPC accepts the queries over TCP, or "". They come from
	// the address From.
	Server string
	From   netip.Addr
	// Outage is the fault that keeps all queries from the target, or "".
	Outage string
}

// IsDead reports whether a target is known not to answer.
func (t Target) IsDead() bool { return t.Assigned && t.Server == "" }

// OutageOf returns a fault that has taken a target out, if all targets are dead. Otherwise it returns "".
func OutageOf(targets []Target) (fault string) {
	for _, t := range targets {
		if !t.IsDead() {
			return ""
		}
		fault = cmp.Or(fault, t.Outage)
	}
	return fault
}

// Here returns the reply to send if the query is not forwarded. It omits a partial CNAME chain, which is
// not an answer if the rest of the chain fails.
func (r Reply) Here() Reply {
	if r.Foreign && r.Rcode == dns.RcodeServerFailure {
		r.Answer = nil
	}
	return r
}

// ExtendedError is an extended DNS error (RFC 8914).
type ExtendedError struct {
	// Code is a code from the IANA registry, such as dns.ExtendedErrorCodeStaleAnswer.
	Code uint16
	// Text is a short explanation for people. It may be empty.
	Text string
}

// Responder answers queries. It is called concurrently and must not block.
type Responder interface {
	Respond(Query) Reply
}

// Handler answers packets with the answers of a Responder.
type Handler struct {
	Responder Responder
	// Forward answers queries for names outside the Responder's zones. If it is nil, such queries are
	// refused.
	Forward func(context.Context, *dns.Msg) (*dns.Msg, error)
	// ForwardTo answers the queries for which the Responder names targets. If it is nil, they are refused.
	ForwardTo func(context.Context, []Target, *dns.Msg) (*dns.Msg, error)
	// Ready, if not nil, reports whether the Responder has loaded its zones. Until then every query gets
	// SERVFAIL, which makes clients retry or ask another server. Any other answer could be wrong, and would
	// be cached.
	Ready func() bool
	// Count, if not nil, is called with the rcode of each response.
	Count func(rcode int)
	// Panicked, if not nil, is called for each recovered panic.
	Panicked func()
	Logger   *slog.Logger
}

// Handle answers one packet. A nil response means that nothing is sent. If answering would block, as for a
// forwarded query, Handle returns a function (later) instead of a response. The caller runs that function
// on another goroutine to get the response.
func (h *Handler) Handle(packet []byte, source netip.Addr, stream bool) (response []byte, later func(context.Context) []byte) {
	if len(packet) < headerSize || packet[2]&0x80 != 0 {
		// Ignore a packet that is too short to answer. Also ignore a response, because answering it could
		// cause a loop.
		return nil, nil
	}
	defer func() {
		if r := recover(); r != nil {
			h.reportPanic(r)
			response, later = h.emptyResponse(packet, dns.RcodeServerFailure), nil
		}
	}()
	if opcode := int(packet[2]>>3) & 0xf; opcode != dns.OpcodeQuery {
		return h.emptyResponse(packet, dns.RcodeNotImplemented), nil
	}
	req := new(dns.Msg)
	if err := req.Unpack(packet); err != nil || len(req.Question) != 1 {
		return h.emptyResponse(packet, dns.RcodeFormatError), nil
	}
	opt, ok := findOPT(req)
	if !ok {
		return h.emptyResponse(packet, dns.RcodeFormatError), nil
	}
	limit := dns.MaxMsgSize
	if !stream {
		limit = dns.MinMsgSize
		if opt != nil {
			limit = min(max(int(opt.UDPSize()), dns.MinMsgSize), maxUDP)
		}
	}
	reply := h.buildReply(req, opt, source)
	if reply.Silent {
		return nil, nil
	}
	if reply.Foreign && (reply.Targets == nil && h.Forward != nil || reply.Targets != nil && h.ForwardTo != nil) {
		// Copy the packet, because the caller may reuse its buffer before the returned function runs.
		query := slices.Clone(packet)
		return nil, delayed(reply.Delay, func(ctx context.Context) []byte { return h.forwardQuery(ctx, query, req, opt, reply, limit) })
	}
	packed := h.packResponse(packet, buildMessage(req, opt, reply.Here()), limit)
	if reply.Delay > 0 {
		return nil, delayed(reply.Delay, func(context.Context) []byte { return packed })
	}
	return packed, nil
}

// delayed returns a function that calls respond after a delay, unless its context ends first.
func delayed(delay time.Duration, respond func(context.Context) []byte) func(context.Context) []byte {
	return func(ctx context.Context) []byte {
		if delay > 0 && !sched.Sleep(ctx, delay) {
			return nil
		}
		return respond(ctx)
	}
}

func (h *Handler) buildReply(req *dns.Msg, opt *dns.OPT, source netip.Addr) Reply {
	if opt != nil && opt.Version() != 0 {
		return Reply{Rcode: dns.RcodeBadVers}
	}
	if !h.isReady() {
		return Reply{Rcode: dns.RcodeServerFailure, Errors: []ExtendedError{{dns.ExtendedErrorCodeNotReady, "no zones yet"}}}
	}
	q := req.Question[0]
	if q.Qclass != dns.ClassINET {
		return refusedReply(dns.ExtendedErrorCodeNotSupported, "class IN only")
	}
	switch q.Qtype {
	case dns.TypeIXFR:
		if _, can := h.Responder.(Primary); can {
			// Answer an IXFR query over UDP with only the SOA record. Its serial tells the secondary
			// whether to ask again over TCP (RFC 1995, 2).
			return h.Responder.Respond(Query{Name: q.Name, Key: dns.CanonicalName(q.Name), Type: dns.TypeSOA, Source: source})
		}
		fallthrough
	case dns.TypeAXFR:
		return refusedReply(dns.ExtendedErrorCodeNotSupported, "zone transfers require TCP and an authority")
	case dns.TypeOPT:
		return refusedReply(dns.ExtendedErrorCodeInvalidQueryType, "")
	}
	return h.Responder.Respond(Query{Name: q.Name, Key: dns.CanonicalName(q.Name), Type: q.Qtype, Source: source})
}

func (h *Handler) isReady() bool { return h.Ready == nil || h.Ready() }

func refusedReply(code uint16, text string) Reply {
	return Reply{Rcode: dns.RcodeRefused, Errors: []ExtendedError{{code, text}}}
}

// buildMessage builds the message of a reply.
func buildMessage(req *dns.Msg, opt *dns.OPT, r Reply) *dns.Msg {
	m := &dns.Msg{
		MsgHdr: dns.MsgHdr{
			Id:                 req.Id,
			Response:           true,
			RecursionDesired:   req.RecursionDesired,
			CheckingDisabled:   req.CheckingDisabled,
			Authoritative:      r.Authoritative,
			RecursionAvailable: r.Recursion,
			Rcode:              r.Rcode,
		},
		Compress: true,
		Question: req.Question,
		Answer:   r.Answer,
		Ns:       r.Authority,
		Extra:    r.Additional,
	}
	if opt != nil {
		o := &dns.OPT{Hdr: dns.RR_Header{Name: ".", Rrtype: dns.TypeOPT}}
		o.SetUDPSize(maxUDP)
		// Copy the query's DO bit to the response (RFC 3225, 3).
		if opt.Do() {
			o.SetDo()
		}
		for _, e := range r.Errors {
			o.Option = append(o.Option, &dns.EDNS0_EDE{InfoCode: e.Code, ExtraText: e.Text})
		}
		m.Extra = append(m.Extra, o)
	}
	return m
}

// forwardQuery sends a query to another server, continuing from any CNAMEs in the local reply. It returns that
// server's answer with the client's own message ID, question and OPT record.
func (h *Handler) forwardQuery(ctx context.Context, packet []byte, req *dns.Msg, opt *dns.OPT, reply Reply, limit int) (response []byte) {
	defer func() {
		if r := recover(); r != nil {
			h.reportPanic(r)
			response = h.emptyResponse(packet, dns.RcodeServerFailure)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	ask := &dns.Msg{
		MsgHdr:   dns.MsgHdr{Id: dns.Id(), RecursionDesired: true, CheckingDisabled: req.CheckingDisabled},
		Question: slices.Clone(req.Question),
	}
	if reply.Next != "" {
		ask.Question[0].Name = reply.Next
	}
	ask.SetEdns0(maxUDP, opt != nil && opt.Do())
	var got *dns.Msg
	var err error
	if reply.Targets != nil {
		got, err = h.ForwardTo(ctx, reply.Targets, ask)
	} else {
		got, err = h.Forward(ctx, ask)
	}
	if err != nil {
		h.Logger.Debug("forward query", "err", err)
		unreached := Reply{
			Rcode:     dns.RcodeServerFailure,
			Recursion: true,
			Answer:    reply.Answer,
			Errors:    []ExtendedError{{dns.ExtendedErrorCodeNetworkError, "the forwarding target does not answer"}},
		}
		return h.packResponse(packet, buildMessage(req, opt, unreached), limit)
	}
	m := buildMessage(req, opt, Reply{
		Rcode:     got.Rcode & 0xf,
		Recursion: true,
		Answer:    append(reply.Answer, got.Answer...),
		Authority: got.Ns,
	})
	return h.packResponse(packet, m, limit)
}

func (h *Handler) packResponse(packet []byte, m *dns.Msg, limit int) []byte {
	m.Truncate(limit)
	// Turn compression back on. Truncate turns it off for messages that fit without it.
	m.Compress = true
	b, err := m.Pack()
	if err != nil {
		// Packing fails for a name that the library can decode but not encode again, or for an invalid
		// answer from the server to which the query was forwarded.
		h.Logger.Debug("pack response", "err", err)
		return h.emptyResponse(packet, dns.RcodeServerFailure)
	}
	h.countResponse(m.Rcode)
	return b
}

func (h *Handler) countResponse(rcode int) {
	if h.Count != nil {
		h.Count(rcode)
	}
}

func (h *Handler) reportPanic(r any) {
	h.Logger.Error("panic while answering", "panic", r, "stack", string(debug.Stack()))
	if h.Panicked != nil {
		h.Panicked()
	}
}

// findOPT returns the query's OPT record, nil if it has none, and false if it has
// several (RFC 6891, 6.1.1).
func findOPT(m *dns.Msg) (opt *dns.OPT, ok bool) {
	for _, rr := range m.Extra {
		if o, is := rr.(*dns.OPT); is {
			if opt != nil {
				return nil, false
			}
			opt = o
		}
	}
	return opt, true
}
