package existing

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/vpc/topology"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	gatewayType   = "Gateway"
	interfaceType = "Interface"
)

type endpoint struct {
	VpcId, VpcEndpointType, ServiceName, State    string
	PolicyDocument                                policyText
	PrivateDnsEnabled                             *bool
	SubnetIds, RouteTableIds, NetworkInterfaceIds []string
	Groups                                        []struct{ GroupId string }
	DnsEntries                                    []struct{ DnsName, HostedZoneId string }
	Tags                                          []*ec2v1.Tag
}

// networkInterface supplies the address of an endpoint's interface.
type networkInterface struct{ SubnetId, PrivateIpAddress string }

func (d *endpoint) endpointType() string {
	switch {
	case d.VpcEndpointType != "":
		return d.VpcEndpointType
	case len(d.SubnetIds) > 0:
		return interfaceType
	}
	return gatewayType
}

func (d *endpoint) servesAPIs() bool { return servicehost.ServesAPIs(d.ServiceName) }

func (d *endpoint) create(l *loader, it *item) error {
	if !slices.Contains([]string{"", "available", "pending"}, strings.ToLower(d.State)) {
		return skip("its state is %s", d.State)
	}
	err := d.createAvailable(l, it)
	if err != nil && d.servesAPIs() && (l.byID[vpcs][d.VpcId] != nil || l.present[d.VpcId] != Place{}) {
		l.response.OmittedEndpoints = append(l.response.OmittedEndpoints, it.id)
	}
	return err
}

func (d *endpoint) createAvailable(l *loader, it *item) error {
	owner, err := l.enterVPC(it, d.VpcId)
	if err != nil {
		return err
	}
	if d.ServiceName == "" {
		return apierr.BadRequest("ServiceName is missing. An endpoint for APIs has com.amazonaws.%s.execute-api", it.place.Region)
	}
	req := &ec2v1.CreateVpcEndpointRequest{
		VpcId:           &d.VpcId,
		VpcEndpointType: new(d.endpointType()),
		ServiceName:     &d.ServiceName,
		PolicyDocument:  nonEmpty(d.PolicyDocument),
	}
	given := ids{"vpce": {it.id}, service.EndpointSuffix: {d.dnsSuffix()}}
	switch d.endpointType() {
	case gatewayType:
		req.RouteTableIds = slices.DeleteFunc(d.RouteTableIds, func(id string) bool {
			return id != owner.GetMainRouteTableId() && l.view.Get(it.place.key(statev1.Type_TYPE_ROUTE_TABLE, d.VpcId+"/"+id)) == nil
		})
	case interfaceType:
		if err := d.addInterfaces(l, it, req, given); err != nil {
			return err
		}
	default:
		return skip("Postern has no endpoints of the type %s", d.VpcEndpointType)
	}
	_, err = l.ec2.CreateVpcEndpoint(l.as(it.place, given), req)
	if err != nil && it.isExported() && !d.servesAPIs() && apierr.FromGRPC(err).Code == "InvalidPolicyDocument" {
		l.remark(it, "was loaded without its policy: %s", messageOf(err))
		req.PolicyDocument = new(unknownPolicy)
		_, err = l.ec2.CreateVpcEndpoint(l.as(it.place, given), req)
	}
	if err != nil {
		return err
	}
	return l.finish(it, it.id, d.Tags, func(r *statev1.Record) {
		if id := topology.APINamedBy(string(d.PolicyDocument)); id != "" {
			e := r.GetVpcEndpoint().GetEndpoint()
			reason := "the endpoint's policy names APIs by their IDs on AWS, such as " + id + ", which differ here"
			e.Tags = append(e.Tags, incomplete(reason)...)
		}
		for _, entry := range d.DnsEntries {
			if suffixInName().MatchString(entry.DnsName) && entry.HostedZoneId != "" {
				// See dnschange.StatedEndpointZone.
				r.GetVpcEndpoint().Endpoint.DnsEntrys = []*ec2v1.DnsEntry{{DnsName: &entry.DnsName, HostedZoneId: &entry.HostedZoneId}}
				return
			}
		}
	})
}

// unknownPolicy allows every request, by a condition that makes traces treat the policy as unknown.
const unknownPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*",` +
	`"Condition":{"StringNotEquals":{"aws:UserAgent":"` + placeholder.Mark + `"}}}]}`

var suffixInName = pattern.Lazy(`^vpce-[0-9a-f]+-([0-9a-z]{8})\.`)

// dnsSuffix returns the random part of the endpoint's DNS names, which existing records point to, or "".
func (d *endpoint) dnsSuffix() string {
	for _, entry := range d.DnsEntries {
		if match := suffixInName().FindStringSubmatch(entry.DnsName); match != nil {
			return match[1]
		}
	}
	return ""
}

// addInterfaces completes the request for an interface endpoint, and adds the IDs of the interfaces to given.
func (d *endpoint) addInterfaces(l *loader, it *item, req *ec2v1.CreateVpcEndpointRequest, given ids) error {
	req.PrivateDnsEnabled = d.PrivateDnsEnabled
	if strings.Contains(d.ServiceName, ".vpce-svc-") && req.GetPrivateDnsEnabled() {
		l.remark(it, "was loaded without private DNS, because Postern does not know the name of its service")
		req.PrivateDnsEnabled = new(false)
	}
	for _, group := range d.Groups {
		if l.view.Get(it.place.key(statev1.Type_TYPE_SECURITY_GROUP, d.VpcId+"/"+group.GroupId)) == nil {
			if !it.isExported() && l.whyCut(securityGroups, it) == "" {
				return d.lacks(it, securityGroups, group.GroupId)
			}
			l.remark(it, "has unknown rules: %s", messageOf(d.lacks(it, securityGroups, group.GroupId)))
			if err := l.addUnknownGroup(it.place, d.VpcId, group.GroupId); err != nil {
				return err
			}
		}
		req.SecurityGroupIds = append(req.SecurityGroupIds, group.GroupId)
	}
	undescribed := slices.DeleteFunc(slices.Clone(d.NetworkInterfaceIds), func(id string) bool { return l.byID[interfaces][id] != nil })
	for _, subnetID := range d.SubnetIds {
		if !l.hasSubnet(it.place, d.VpcId, subnetID) {
			if reason := l.whyCut(subnets, it); reason != "" {
				return skip("%s", reason)
			}
			return d.lacks(it, subnets, subnetID)
		}
		id, address := d.interfaceIn(l, subnetID)
		if id == "" && len(undescribed) > 0 {
			id = undescribed[0]
			undescribed = undescribed[1:]
		}
		given["eni"] = append(given["eni"], id)
		configuration := &ec2v1.SubnetConfiguration{SubnetId: &subnetID, Ipv4: nonEmpty(address)}
		req.SubnetConfigurations = append(req.SubnetConfigurations, configuration)
	}
	return nil
}

// interfaceIn returns the endpoint's interface in a subnet, if a file describes it.
func (d *endpoint) interfaceIn(l *loader, subnetID string) (id, address string) {
	for _, id := range d.NetworkInterfaceIds {
		if eni := described[networkInterface](l, interfaces, id); eni != nil && eni.SubnetId == subnetID {
			return id, eni.PrivateIpAddress
		}
	}
	return "", ""
}

// lacks returns the error for a part of an endpoint that no file describes. For a hand-written endpoint of APIs, the
// error ends the load, because every verdict about its VPC would be wrong without the endpoint.
func (d *endpoint) lacks(it *item, k *kind, id string) error {
	text := fmt.Sprintf("no file describes its %s %s", k.noun, wording.Word(id))
	if !d.servesAPIs() {
		return skip("%s", text)
	}
	return apierr.BadRequest("%s. Add the output of: %s", text, k.exports[0].command(k, it.place.Region, d.VpcId))
}

// notesAboutDetails names the network interfaces and prefix lists that were of no use.
func (l *loader) notesAboutDetails() (notes []string) {
	unused := 0
	for _, it := range l.items[interfaces] {
		if l.view.Find(statev1.Type_TYPE_NETWORK_INTERFACE, "", vpcOf(it.value)+"/"+it.id) == nil {
			unused++
		}
	}
	if unused > 0 {
		const form = "Postern loads only the NetworkInterfaces of endpoints and NAT gateways, which leaves out %d."
		notes = append(notes, fmt.Sprintf(form, unused))
	}
	for _, it := range l.items[prefixLists] {
		if l.serviceLists[it.id] == "" {
			return append(notes, "Postern loads only the PrefixLists of S3 and DynamoDB. Rules and routes with other lists are unknown.")
		}
	}
	return notes
}
