package history

// These are the kinds of events that help to interpret the result of a run.
const (
	// Hits records that the fault Key has affected Value operations, such as packets, writes or queries. It
	// precedes the fault's Healed line. Operations on processes, such as a restart, have no such line.
	Hits Kind = "hits"
	// Stale records that the edge Target has denied requests because it exceeded its staleness bound, which
	// is Within.
	Stale Kind = "stale"
	// WithoutDNS records that the load calls its API at the addresses of the endpoint Key, and not by name.
	WithoutDNS Kind = "without-dns"
	// Unserved records that the VPC endpoint Key has a network interface in the availability zone Value,
	// which no edge serves.
	Unserved Kind = "unserved"
	// UserRequest is a request of one of the user's own clients, as the edge Target has reported it. Client is the VPC,
	// Key is the API, and Value is the matching method. The requests of one Client may overlap. If the client has reported
	// the request itself, Target is AtClient.
	UserRequest Kind = "user-request"
	// ClientEnd records that the user's program has ended without a result for the time since Call.
	ClientEnd Kind = "client-end"
	// Unseen records that the user's requests to the edge Target between Call and Return are unknown. Value says why.
	// If Target is empty, the requests to all edges are unknown.
	Unseen Kind = "unseen"
	// PathChange records a write of the user that can stop requests before they reach an edge, such as a change of a
	// security group. Key is the operation.
	PathChange Kind = "path-change"
)

// AtClient is the Target of a UserRequest that was measured at the client.
const AtClient = "the client"

// SetResult sets the outcome of a UserRequest that was measured at the client.
func (l *Line) SetResult(err error) {
	l.Outcome = OK
	if err != nil {
		l.Outcome = Failed
		l.Error = err.Error()
	}
}
