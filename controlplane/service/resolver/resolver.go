// Package resolver implements Amazon Route 53 Resolver: inbound and outbound endpoints, rules, and their
// associations with VPCs.
//
// The server is safe for concurrent use. It only stores the configuration; the DNS resolvers of the VPCs
// read it and answer the queries. New endpoints and associations take effect after the same delay as VPC
// endpoints, which the DNS propagation profile sets.
package resolver

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/aws/partition"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Config configures the service.
type Config struct {
	service.Config
	// Interfaces creates and deletes the network interfaces of an endpoint in one VPC.
	Interfaces func(
		cfg service.Config,
		v *state.View,
		c service.Caller,
		vpc string,
		in []service.SubnetAddress,
		removed, groups []string,
		endpoint string,
	) ([]*ec2v1.NetworkInterface, *statev1.Txn, error)
}

type server struct {
	resolverv1.UnimplementedRoute53ResolverServer
	cfg Config
}

// New returns the service.
func New(cfg Config) resolverv1.Route53ResolverServer {
	cfg.Config = cfg.WithDefaults()
	return &server{cfg: cfg}
}

// These are the resource types as they appear in ARNs.
const (
	kindEndpoint = "resolver-endpoint"
	kindRule     = "resolver-rule"
)

func arnOf(c service.Caller, kind, id string) string {
	return partition.ARN("route53resolver", c.Region, c.Account, kind+"/"+id)
}

func (s *server) now() *string { return new(s.cfg.Now().UTC().Format("2006-01-02T15:04:05.000000Z")) }

// readyAt returns the time at which a resource that is created now takes effect. The time is in Unix
// nanoseconds on the simulated DNS clock.
func (s *server) readyAt(v *state.View, id string) (int64, error) {
	settings := v.Settings()
	profile, err := propagation.ResolveProfile(settings.GetDnsProfile(), settings.GetCustomDnsProfile())
	if err != nil {
		return 0, err
	}
	return dnschange.Now(s.cfg.Config, v).Add(profile.EndpointPendingDuration(settings.GetDnsSeed(), id)).UnixNano(), nil
}

func (s *server) isReady(v *state.View, at int64) bool {
	return !dnschange.Now(s.cfg.Config, v).Before(time.Unix(0, at))
}

func invalidParameter(format string, args ...any) *apierr.Error {
	return apierr.New(apierr.KindInvalid, "InvalidParameterException", format, args...)
}

func invalidRequest(format string, args ...any) *apierr.Error {
	return apierr.New(apierr.KindInvalid, "InvalidRequestException", format, args...)
}

func notFound(noun, id string) *apierr.Error {
	return apierr.New(apierr.KindNotFound, "ResourceNotFoundException", "%s with ID '%s' does not exist", noun, id)
}

// ofEC2 converts an EC2 error about subnets, security groups or addresses to a Resolver error.
func ofEC2(err error) error {
	if e := apierr.FromGRPC(err); e.Kind == apierr.KindInvalid || e.Kind == apierr.KindNotFound || e.Kind == apierr.KindConflict {
		return invalidParameter("%s", e.Message)
	}
	return err
}

// page returns one page of a list, and the pagination token for the next page. A token is the ID of the
// last item on the previous page.
func page[T any](all []T, id func(T) string, max *int32, token string) (some []T, next *string, err error) {
	if token != "" && !strings.HasPrefix(token, "r") {
		return nil, nil, apierr.New(apierr.KindInvalid, "InvalidNextTokenException",
			"The value that you specified for NextToken isn't valid.")
	}
	some, next = service.Page(all, id, token, int(cmp.Or(deref(max), 100)))
	return some, next, nil
}

func deref(n *int32) int32 {
	if n == nil {
		return 0
	}
	return *n
}

// filtered returns the entries that match all filters. A filter is named after a field, ignoring case and
// underscores. names maps each lower-case field name to a function that returns the field's value.
func filtered[T proto.Message](all []T, filters []*resolverv1.Filter, names map[string]func(T) string) ([]T, error) {
	for _, f := range filters {
		member := names[strings.ToLower(strings.ReplaceAll(f.GetName(), "_", ""))]
		if member == nil {
			return nil, invalidParameter("The filter '%s' is not valid", f.GetName())
		}
		all = slices.DeleteFunc(all, func(one T) bool { return !slices.Contains(f.GetValues(), member(one)) })
	}
	return all, nil
}

// maxTags is the maximum number of tags on a resource, as on AWS.
const maxTags = 200

// withTags returns tags with the tags in more added or replaced. Like AWS, it rejects reserved keys and
// more than maxTags tags.
func withTags(tags, more []*resolverv1.Tag) ([]*resolverv1.Tag, error) {
	for _, t := range more {
		if service.IsReservedTag(t.GetKey()) || !utf8.ValidString(t.GetKey()) {
			return nil, apierr.New(apierr.KindInvalid, "InvalidTagException",
				"The tag key '%s' is invalid: the prefix aws: is reserved", t.GetKey())
		}
	}
	tags = service.WithTags(tags, more)
	if len(tags) > maxTags {
		return nil, apierr.New(apierr.KindLimit, "LimitExceededException", "A resource can have at most %d tags", maxTags)
	}
	return tags, nil
}
