package cli

import (
	"net/netip"

	"github.com/posternhq/postern/dnsprop"
)

// SecondaryFlags configure the secondary name servers, which copy zones from the authoritative name
// servers.
type SecondaryFlags struct {
	Notify        []string       `name:"notify" help:"Secondary name server that is notified of new serials (RFC 1996) and may transfer zones. Repeatable." placeholder:"IP:PORT"`
	AllowTransfer []netip.Prefix `name:"allow-transfer" help:"Network that may transfer zones, in addition to this machine and the secondaries. Repeatable." placeholder:"CIDR"`
}

// ResolverFlags add named resolvers, and configure the default ones.
type ResolverFlags struct {
	Resolvers []dnsprop.NamedResolver `name:"resolver" sep:";" help:"Add a resolver with its own caches and options, on the next port after those of the name servers. The names public and vpc set the options of the default resolvers. Repeatable." placeholder:"NAME:OPTIONS"`
}

// ResolverHelp documents --resolver in the help of the commands that have it.
const ResolverHelp = `

Options of --resolver NAME:OPTIONS, separated by commas. Durations are on the DNS clock, in seconds or as 90s, 5m, 1d:
  ttl-min=, ttl-max=, ttl=                              minimum and maximum time to cache an answer, or both
  negative-ttl-min=, negative-ttl-max=, negative-ttl=   the same for negative answers, such as NXDOMAIN
  serve-stale=1d                                        serve expired answers for so long while all name servers fail
  prefetch                                              refresh an answer that is queried in the last tenth of its TTL
  capacity=10000                                        names in each cache
  listen=IP:PORT                                        address, instead of the next port
  vpc=ID                                                answer as the resolver of this VPC does`
