package mutants

// mutation is a known fault that is injected at one place in the product's code.
type mutation struct {
	name string
	// does describes the fault by completing the sentence "Postern …".
	does string
	// guarantee is the number of the guarantee that the mutation breaks.
	guarantee int
	// faults lists the faults that expose the mutation. Each has the form "TIME FAULT for TIME", where the first TIME
	// is the pause before the fault. If there are no faults, the load alone exposes the mutation. If where is disks,
	// faults is the name of a test.
	faults string
	// where is processes or disks for mutations of consensus, which simulations only model.
	where where
}

type where string

const (
	processes where = "real processes"
	disks     where = "simulated disks" // see disks_test.go
)

func (m mutation) real() bool { return m.where == processes }

// Mutants with the same faults share one control run, which shows that the faults alone break nothing.
const (
	none         = ""
	leaderCut    = "0s links leader followers cut for 3s"
	followerSlow = "0s disk follower slow 300ms for 4s"
	slowDisk     = "0s disk nodes slow 100ms for 10s"
	allKilled    = "1s process nodes kill for 2s"
	edgeCut      = "0s links edge1 nodes cut for 4s"
	boundedCut   = "0s links edge2 nodes cut for 8s"
	edgeRestarts = "1s links edge1 nodes cut for 6s, 500ms process edge1 kill for 500ms"
	outage       = "1s process nodes kill for 8s, 500ms process edge1 kill for 500ms"
	clockAhead   = "0s clock nodes jump +1h for 3s"
	dnsCut       = "0s links dns1 nodes cut for 2s"
	longDNSCut   = "0s links dns1 nodes cut for 6s"
	oldSnapshots = "0s snapshots edge1 old for 4s"
	unsigned     = "0s snapshots edge1 unsigned for 4s"
	uncompilable = "0s snapshots edge1 uncompilable for 4s"
)

var mutations = []mutation{
	{"ack-before-quorum", "acknowledges a write that no majority has", 1, leaderCut, processes},
	{"restart-forgets-entries", "loses the end of its log when it starts", 1, allKilled, processes},
	{"restart-forgets-content", "acknowledges objects whose content does not outlast a restart", 1, allKilled, processes},
	{"stuck-after-failover", "refuses all writes under every leader but the first", 16, leaderCut, processes},
	{"members-without-entry", "goes on with members that its disk has refused", 12, "TestMembersOnFullDisk", disks},
	{"follow-without-end", "goes on after its disk has refused what replaces the end of its log", 11, "TestReplacedEndOnFullDisk", disks},
	{"drop-from-batch", "acknowledges all writes that share a log entry, and drops the last", 1, slowDisk, ""},
	{"stale-read-as-linearizable", "answers a linearizable read from its own state", 2, leaderCut, processes},
	{"read-before-apply", "asks the leader for the newest version, and does not wait for it", 2, followerSlow, processes},
	{"lease-too-long", "answers reads as leader for a while after it has lost the leadership", 2, leaderCut, processes},
	{"send-twice", "forwards a write to the leader a second time, later", 2, none, ""},
	{"apply-reads-clock", "applies a log entry by its own clock", 12, none, ""},
	{"replay-skips-entries", "applies a log entry otherwise when it is replayed", 12, none, processes},
	{"forget-answer", "forgets the answer to a create, so that a repetition takes effect, too", 14, none, ""},

	{"half-snapshot", "takes the number of a snapshot before its content", 4, none, ""},
	{"version-of-another-table", "tells the version before the one that decided", 4, none, ""},
	{"drop-update", "leaves changes out of a snapshot", 4, none, ""},
	{"swap-through-nothing", "denies everything while it changes to a new snapshot", 10, none, ""},
	{"accept-old-snapshot", "accepts a signed snapshot that is older than its own", 3, oldSnapshots, ""},
	{"restart-from-old-cache", "goes on from an old part of its cache after a restart", 3, edgeRestarts, ""},
	{"ack-before-install", "acknowledges a snapshot before it decides by it", 5, none, ""},
	{"wait-ignores-unreachable", "ends a wait although an edge is cut off", 5, edgeCut, ""},
	{"wait-ignores-effects", "ends a wait while an endpoint is pending", 5, none, ""},
	{"wait-ignores-caches", "ends a wait while a resolver has cached an older answer", 5, none, ""},
	{"wait-ignores-dns-server", "ends a wait although a DNS server is cut off", 5, longDNSCut, ""},
	{"accept-unsigned", "accepts a snapshot without a signature", 6, unsigned, ""},
	{"nack-drops-all", "gives up its whole snapshot for one resource that it can't read", 6, uncompilable, ""},
	{"empty-without-stream", "forgets its snapshot when the control plane is gone", 7, allKilled, ""},
	{"restart-without-cache", "has nothing to serve after a restart without a control plane", 7, outage, ""},
	{"serve-beyond-staleness", "decides beyond its staleness bound", 8, boundedCut, ""},
	{"ignore-min-index", "decides by its old version when the version that a request demands does not arrive", 15, edgeCut, ""},

	{"invent-names", "answers for a name that was never there with another's address", 9, none, ""},
	{"keep-removed-names", "goes on answering for removed names", 9, none, ""},
	{"ttl-off-by-one", "keeps an answer one second longer than its TTL", 9, none, ""},
	{"ttl-restarts", "keeps an answer for as long as clients ask for it", 9, none, ""},
	{"dns-clock-goes-back", "holds up DNS changes after a clock that was ahead is corrected", 11, clockAhead, ""},
	{"dns-stays-away", "stops following the control plane when a DNS server loses its stream", 11, dnsCut, ""},

	{"association-is-permission", "admits no call of a private API that has no associated endpoint", 10, none, ""},
	{"open-on-nack", "admits calls from everywhere while it lacks a resource", 13, uncompilable, ""},
	{"trust-headers", "believes a header that says where a call comes from", 13, none, ""},
	{"keep-old-policy", "decides by the policy of the deployment before", 4, none, ""},
	{"silence-is-consent", "admits a call that no policy allows", 4, none, ""},
}
