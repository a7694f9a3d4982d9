package ec2

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/lockout"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/aws/partition"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxEndpoints is AWS's quota of interface endpoints per VPC.
const maxEndpoints = 50

// fullAccess is the default policy, which AWS shows for a VPC endpoint that was given no policy.
const fullAccess = `{
  "Statement": [
    {
      "Action": "*",
      "Effect": "Allow",
      "Principal": "*",
      "Resource": "*"
    }
  ]
}`

// endpointGone reports whether a deleted VPC endpoint's time in the state "deleting" is over. Such an
// endpoint is no longer visible, and the next write in its VPC removes the record.
func endpointGone(cfg service.Config, v *state.View, e *statev1.VpcEndpoint) bool {
	return e.GetDeletedAt() != 0 && !dnschange.Now(cfg, v).Before(time.Unix(0, e.GetDeletedAt()))
}

// findEndpoint returns the record of one of the caller's endpoints.
func findEndpoint(cfg service.Config, v *state.View, c service.Caller, id string) (*statev1.Record, error) {
	if err := ec2kind.VPCEndpoint.Check(id); err != nil {
		return nil, err
	}
	r := v.Get(c.Key(statev1.Type_TYPE_VPC_ENDPOINT, id))
	if r == nil || endpointGone(cfg, v, r.GetVpcEndpoint()) {
		return nil, ec2kind.VPCEndpoint.Missing(id)
	}
	return r, nil
}

func (s *server) CreateVpcEndpoint(ctx context.Context, req *ec2v1.CreateVpcEndpointRequest) (*ec2v1.CreateVpcEndpointResponse, error) {
	return create(ctx, s, req, ec2kind.VPCEndpoint, func(
		v *state.View, c service.Caller, tags []*ec2v1.Tag,
	) (*service.Decision[*ec2v1.CreateVpcEndpointResponse], error) {
		if err := idEndpointVPC.Check(req.GetVpcId()); err != nil {
			return nil, err
		}
		if err := idEndpointSubnet.CheckAll(req.GetSubnetIds()); err != nil {
			return nil, err
		}
		if err := checkAddressing(req.GetIpAddressType(), req.GetDnsOptions()); err != nil {
			return nil, err
		}
		warnings, err := checkEndpointPolicy(req.GetPolicyDocument(), req.GetServiceName() == serviceName(c.Region))
		if err != nil {
			return nil, err
		}
		answer := &ec2v1.CreateVpcEndpointResponse{}
		w, err := openVPC(s.cfg, v, c, req.GetVpcId())
		if err != nil {
			return nil, err
		}
		e, err := s.newEndpoint(w, c, req)
		if err != nil {
			return nil, err
		}
		e.Endpoint.Tags = tags
		answer.VpcEndpoint = describeEndpoint(s.cfg, v, w.key, w.vpc, e)
		answer.ClientToken = req.ClientToken
		warnings = slices.Concat(warnings, mark.Warnings(answer.GetVpcEndpoint()), captureWarnings(v, w.key, e))
		warnings = append(warnings, w.unservedWarnings(nil, e)...)
		return service.NewDecision(w.done(), answer, warnings...), nil
	})
}

// newEndpoint adds a new VPC endpoint, its network interfaces and its DNS names to the transaction in w.
func (s *server) newEndpoint(w *vpcWrite, c service.Caller, req *ec2v1.CreateVpcEndpointRequest) (*statev1.VpcEndpoint, error) {
	offered, err := serviceNamed(c.Region, req.GetServiceName())
	if err != nil {
		return nil, err
	}
	kind := cmp.Or(req.GetVpcEndpointType(), typeGateway)
	if !slices.Contains(offered.types(), kind) {
		return nil, invalidParameter("The endpoint type (%s) does not match available service types ([%s]).",
			kind, strings.Join(offered.types(), ", "))
	}
	live := 0
	for _, other := range w.endpoints() {
		if other.GetEndpoint().GetVpcEndpointType() == typeInterface {
			live++
		}
	}
	if kind == typeInterface && live >= maxEndpoints && !s.cfg.LoadsExisting() {
		return nil, apierr.New(apierr.KindLimit, "VpcEndpointLimitExceeded", "The maximum number of VPC endpoints has been reached.")
	}
	settings := w.view.Settings()
	profile, err := propagation.ResolveProfile(settings.GetDnsProfile(), settings.GetCustomDnsProfile())
	if err != nil {
		return nil, err
	}
	id := s.cfg.NewEC2ID("vpce")
	e := &statev1.VpcEndpoint{
		Endpoint: &ec2v1.VpcEndpoint{
			VpcEndpointId:     new(id),
			VpcEndpointType:   new(kind),
			VpcId:             new(w.id()),
			ServiceName:       new(req.GetServiceName()),
			IpAddressType:     new("ipv4"),
			DnsOptions:        &ec2v1.DnsOptions{DnsRecordIpType: new("ipv4")},
			PrivateDnsEnabled: new(false),
			RequesterManaged:  new(false),
			CreationTimestamp: new(service.FormatTimestamp(s.cfg.Now())),
			OwnerId:           new(c.Account),
		},
		DnsSuffix:   cmp.Or(s.cfg.Existing.TakeID(service.EndpointSuffix), s.cfg.RandomAlphanumeric(8)),
		AvailableAt: dnschange.Now(s.cfg, w.view).Add(profile.EndpointPendingDuration(settings.GetDnsSeed(), id)).UnixNano(),
		Policy:      req.GetPolicyDocument(),
	}
	key := w.sibling(statev1.Type_TYPE_VPC_ENDPOINT, id)
	w.txn.Guards = append(w.txn.Guards, service.GuardAbsent(key))
	w.put(key, e)
	edit := endpointEdit{w: w, e: e}
	if kind == typeGateway {
		return e, edit.route(s, req)
	}
	if len(req.GetRouteTableIds()) > 0 {
		return nil, invalidParameter("Route tables cannot be specified for an endpoint of type Interface.")
	}
	if e.Endpoint.Groups, err = w.groupsNamed(req.GetSecurityGroupIds()); err != nil {
		return nil, err
	}
	if req.GetPrivateDnsEnabled() || req.PrivateDnsEnabled == nil && offered.label != "" {
		if err := w.enablePrivateDNS(e); err != nil {
			return nil, err
		}
	}
	if err := edit.addSubnets(req.GetSubnetIds(), req.GetSubnetConfigurations()); err != nil {
		return nil, err
	}
	edit.late(time.Unix(0, e.GetAvailableAt()))
	w.add(s.changes.OfEndpoint(w.view, nil, e, dnschange.EndpointAddresses{After: edit.addresses()}, key))
	return e, nil
}

// endpoints returns the VPC's endpoints that were not deleted.
func (w *vpcWrite) endpoints() []*statev1.VpcEndpoint {
	var all []*statev1.VpcEndpoint
	for r := range w.view.List(statev1.Type_TYPE_VPC_ENDPOINT, w.key.Account, w.key.Region, "") {
		if e := r.GetVpcEndpoint(); e.GetEndpoint().GetVpcId() == w.id() && dnschange.EndpointLives(e) {
			all = append(all, e)
		}
	}
	return all
}

// enablePrivateDNS enables private DNS for the endpoint. A VPC can have only one endpoint with private DNS
// per service. The ID of the private zone belongs to the VPC: it is generated for the first such endpoint
// and reused for later endpoints.
func (w *vpcWrite) enablePrivateDNS(e *statev1.VpcEndpoint) error {
	if !w.vpc.GetEnableDnsSupport() || !w.vpc.GetEnableDnsHostnames() {
		return apierr.FailedPrecondition(invalidParameter(
			"Enabling private DNS requires both enableDnsSupport and enableDnsHostnames VPC attributes set to true for %s",
			w.id()))
	}
	offered, err := serviceNamed(w.key.Region, e.GetEndpoint().GetServiceName())
	if err != nil {
		return err
	}
	domain := offered.domain(w.key.Region)
	if domain == "" {
		return invalidParameter("Private DNS can't be enabled because the service %s does not provide a private DNS name.", offered.name)
	}
	conflict := apierr.FailedPrecondition(invalidParameter(
		"private-dns-enabled cannot be set because there is already a conflicting DNS domain for %s in the VPC %s",
		domain, w.id()))
	for _, other := range w.endpoints() {
		if other := other.GetEndpoint(); other.GetPrivateDnsEnabled() &&
			other.GetServiceName() == offered.name &&
			other.GetVpcEndpointId() != e.GetEndpoint().GetVpcEndpointId() {
			return conflict
		}
	}
	if dnschange.PrivateZone(w.view, domain+".", w.id()) != "" {
		return conflict
	}
	if w.vpc.GetPrivateZoneId() == "" {
		w.vpc.PrivateZoneId = dnschange.NewZoneID(w.cfg)
	}
	e.Endpoint.PrivateDnsEnabled = new(true)
	return nil
}

// checkAddressing refuses options that need IPv6, which endpoints do not support.
func checkAddressing(ipAddressType string, options *ec2v1.DnsOptions) error {
	if ipAddressType != "" && !strings.EqualFold(ipAddressType, "ipv4") {
		return invalidParameter(
			"The IP address type %s is not supported: the endpoints of Postern have IPv4 addresses only.",
			ipAddressType)
	}
	if t := options.GetDnsRecordIpType(); t != "" && t != "ipv4" {
		return invalidParameter("The DNS record IP type %s is not supported for the IP address type ipv4.", t)
	}
	if options.GetPrivateDnsOnlyForInboundResolverEndpoint() {
		return invalidParameter("PrivateDnsOnlyForInboundResolverEndpoint not supported for this service.")
	}
	return nil
}

// checkEndpointPolicy returns an error if a VPC endpoint policy cannot be evaluated. If forAPIs is set, it
// also returns warnings about unusual parts of the policy. Those warnings apply only to endpoints that
// carry calls to APIs.
func checkEndpointPolicy(text string, forAPIs bool) (warnings []string, err error) {
	if text == "" {
		return nil, nil
	}
	malformed := func(why string) error {
		return apierr.New(apierr.KindInvalid, "InvalidPolicyDocument", "The policy document is malformed: %s", why)
	}
	doc, err := policy.Parse([]byte(text))
	if err != nil {
		return nil, malformed(err.Error())
	}
	problems, unusual := lockout.Validate(doc, policy.EndpointPolicy, "")
	if len(problems) > 0 {
		return nil, malformed(problems[0].String())
	}
	if _, err := policy.Compile(doc); err != nil {
		return nil, malformed(err.Error())
	}
	if !forAPIs {
		return nil, nil
	}
	return service.PolicyWarnings(unusual), nil
}

// endpointEdit is a pending change to a VPC endpoint. It creates and deletes network interfaces as the
// endpoint's subnets change.
type endpointEdit struct {
	w *vpcWrite
	e *statev1.VpcEndpoint

	added []*ec2v1.NetworkInterface
	// removed holds the IDs of the removed interfaces.
	removed []string
}

// addSubnets adds an interface in each subnet. An endpoint has at most one subnet per zone.
func (d *endpointEdit) addSubnets(ids []string, configs []*ec2v1.SubnetConfiguration) error {
	wished := map[string]netip.Addr{}
	ids = slices.Clone(ids)
	for _, config := range configs {
		if config.GetIpv6() != "" {
			return invalidParameter("IPv6 addresses are not supported: the endpoints of Postern have IPv4 addresses only.")
		}
		if config.Ipv4 != nil {
			a, err := netip.ParseAddr(config.GetIpv4())
			if err != nil || !a.Is4() {
				return invalidValue("Value (%s) for parameter ipv4 is invalid. This is not a valid IPv4 address.", config.GetIpv4())
			}
			wished[config.GetSubnetId()] = a
		}
		if !slices.Contains(ids, config.GetSubnetId()) {
			ids = append(ids, config.GetSubnetId())
		}
	}
	endpoint := d.e.Endpoint
	offered, err := serviceNamed(d.w.key.Region, endpoint.GetServiceName())
	if err != nil {
		return err
	}
	zones := map[string]bool{}
	for _, id := range endpoint.GetSubnetIds() {
		if r := d.w.view.Get(d.w.child(statev1.Type_TYPE_SUBNET, id)); r != nil {
			zones[r.GetSubnet().GetAvailabilityZone()] = true
		}
	}
	taken := map[netip.Addr]bool{}
	for _, id := range ids {
		if err := idEndpointSubnet.Check(id); err != nil {
			return err
		}
		r := d.w.view.Get(d.w.child(statev1.Type_TYPE_SUBNET, id))
		if r == nil {
			return d.strangeSubnet(id)
		}
		subnet := r.GetSubnet()
		z := subnet.GetAvailabilityZone()
		if offered.label == apiService && slices.Contains(zonesWithoutService, subnet.GetAvailabilityZoneId()) && !d.w.cfg.LoadsExisting() {
			return invalidParameter(
				"The VPC endpoint service %s does not support the availability zone of the subnet: %s.",
				offered.name, id)
		}
		if zones[z] {
			return apierr.InvalidArgument(apierr.New(apierr.KindConflict, "DuplicateSubnetsInSameZone",
				"Found another VPC endpoint subnet in the availability zone of %s. "+
					"VPC endpoint subnets should be in different availability zones supported by the VPC endpoint service.",
				id))
		}
		zones[z] = true
		if err := d.w.bound(subnet); err != nil {
			return err
		}
		eni, err := d.w.newInterface(subnet, wished[id], endpoint.GetGroups(), taken)
		if err != nil {
			return err
		}
		address := netip.MustParseAddr(eni.GetPrivateIpAddress())
		taken[address] = true
		claimAddress(d.w.view, d.w.txn, address)
		d.serve(eni)
		d.added = append(d.added, eni)
		d.w.put(d.w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eni.GetNetworkInterfaceId()), eni)
		endpoint.SubnetIds = append(endpoint.SubnetIds, id)
		endpoint.NetworkInterfaceIds = append(endpoint.NetworkInterfaceIds, eni.GetNetworkInterfaceId())
	}
	return nil
}

// strangeSubnet returns the error for a subnet that is in another VPC or does not exist.
func (d *endpointEdit) strangeSubnet(id string) error {
	c := service.Caller{Account: d.w.key.Account, Region: d.w.key.Region}
	if _, err := findChild(d.w.view, c, ec2kind.Subnet, id); err != nil {
		return err
	}
	return invalidParameter("The following subnet ids do not belong to the VPC %s: [%s]", d.w.id(), id)
}

// serve attaches an interface to the endpoint.
func (d *endpointEdit) serve(eni *ec2v1.NetworkInterface) {
	eni.InterfaceType = new("vpc_endpoint")
	eni.Description = new("VPC Endpoint Interface " + d.e.GetEndpoint().GetVpcEndpointId())
	eni.RequesterManaged = new(true)
	eni.RequesterId = new(d.w.key.Account)
	eni.Attachment = &ec2v1.NetworkInterfaceAttachment{
		AttachmentId:        new(service.DerivedID("ela-attach", eni.GetNetworkInterfaceId())),
		DeleteOnTermination: new(false),
		DeviceIndex:         new(int32(1)),
		InstanceOwnerId:     new("amazon-aws"),
		Status:              new("attached"),
	}
}

// removeSubnets removes the endpoint and its interfaces from subnets.
func (d *endpointEdit) removeSubnets(ids []string) error {
	endpoint := d.e.Endpoint
	for _, id := range ids {
		if err := idEndpointSubnet.Check(id); err != nil {
			return err
		}
		i := slices.Index(endpoint.SubnetIds, id)
		if i < 0 {
			return invalidParameter("The following subnet ids are not associated with the VPC endpoint: [%s]", id)
		}
		endpoint.SubnetIds = slices.Delete(endpoint.SubnetIds, i, i+1)
		for _, eniID := range slices.Clone(endpoint.NetworkInterfaceIds) {
			key := d.w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eniID)
			if d.w.view.Get(key).GetNetworkInterface().GetSubnetId() == id {
				d.drop(eniID)
			}
		}
	}
	return nil
}

func (d *endpointEdit) drop(eniID string) {
	key := d.w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eniID)
	releaseAddress(d.w.view, d.w.txn, d.w.view.Get(key).GetNetworkInterface().GetPrivateIpAddress())
	d.w.drop(key.Proto())
	d.removed = append(d.removed, eniID)
	d.e.Endpoint.NetworkInterfaceIds = slices.DeleteFunc(d.e.Endpoint.NetworkInterfaceIds, func(id string) bool { return id == eniID })
}

// addresses returns the addresses of the endpoint after the edit.
func (d *endpointEdit) addresses() []dnschange.ZonalAddress {
	// AddressesOf does not find the interfaces that this edit adds, because they are not in the View yet,
	// so append them.
	out := dnschange.AddressesOf(d.w.view, d.w.key, d.e)
	for _, eni := range d.added {
		out = append(out, dnschange.ZonalAddress{Zone: eni.GetAvailabilityZone(), Address: eni.GetPrivateIpAddress()})
	}
	return out
}

// late applies the injected faults that delay new network interfaces. For each added interface in an
// affected availability zone, it stores in the endpoint the time from which the interface accepts
// connections. The parameter named there is the time at which the interfaces would be ready without a
// fault.
func (d *endpointEdit) late(there time.Time) {
	now := dnschange.Now(d.w.cfg, d.w.view).UnixNano()
	for _, eni := range d.added {
		zone := eni.GetAvailabilityZone()
		d.e.Late = slices.DeleteFunc(d.e.Late, func(l *statev1.LateInterface) bool { return l.GetAvailabilityZone() == zone })
		by, faults := propagation.InterfaceDelay(dnschange.Faults(d.w.view), now, d.w.key.Region, zone)
		d.w.cfg.CountFaultHits(faults)
		if by > 0 {
			d.e.Late = append(d.e.Late, &statev1.LateInterface{AvailabilityZone: zone, AcceptsAt: there.Add(by).UnixNano()})
		}
	}
}

// describeEndpoint returns a VPC endpoint as responses show it. It computes the endpoint's state, such as
// "pending", from the simulated clock that also times DNS propagation. It derives the DNS names from the
// endpoint's subnets.
func describeEndpoint(cfg service.Config, v *state.View, key state.Key, vpc *statev1.Vpc, e *statev1.VpcEndpoint) *ec2v1.VpcEndpoint {
	shown := proto.CloneOf(e.GetEndpoint())
	now := dnschange.Now(cfg, v)
	switch {
	case !dnschange.EndpointLives(e):
		shown.State = new("deleting")
	case now.Before(time.Unix(0, max(e.GetAvailableAt(), e.GetSettledAt()))):
		shown.State = new("pending")
	default:
		shown.State = new("available")
	}
	shown.PolicyDocument = new(fullAccess)
	if e.GetPolicy() != "" {
		shown.PolicyDocument = new(e.GetPolicy())
	}
	shown.ServiceRegion = new(key.Region)
	if shown.GetVpcEndpointType() == typeGateway {
		return shown
	}
	var zones []string
	for _, id := range shown.GetSubnetIds() {
		child := state.Key{Type: statev1.Type_TYPE_SUBNET, Account: key.Account, Region: key.Region, ID: shown.GetVpcId() + "/" + id}
		if r := v.Get(child); r != nil {
			zones = append(zones, r.GetSubnet().GetAvailabilityZone())
		}
	}
	slices.Sort(zones)
	entry := func(name, zone string) {
		shown.DnsEntrys = append(shown.DnsEntrys, &ec2v1.DnsEntry{DnsName: new(name), HostedZoneId: new(zone)})
	}
	shown.DnsEntrys = nil
	public := dnschange.StatedEndpointZone(v, key.Region)
	// The service name was validated when the endpoint was created.
	offered, _ := serviceNamed(key.Region, shown.GetServiceName())
	host := func(zone string) string {
		own := strings.TrimSuffix(dnschange.EndpointHost(e, zone, key.Region), partition.EndpointDomain(key.Region))
		return own + offered.endpointDomain(key.Region)
	}
	entry(host(""), public)
	for _, z := range zones {
		entry(host(z), public)
	}
	if shown.GetPrivateDnsEnabled() {
		entry(offered.domain(key.Region), vpc.GetPrivateZoneId())
		entry("*."+offered.domain(key.Region), vpc.GetPrivateZoneId())
	}
	return shown
}

// FindParent implements stored.Parents for VPC endpoints.
func (s *server) FindParent(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	r, err := findEndpoint(s.cfg, v, c, name)
	if r.GetVpcEndpoint().GetDeletedAt() != 0 {
		return nil, ec2kind.VPCEndpoint.Missing(name)
	}
	return r, err
}
