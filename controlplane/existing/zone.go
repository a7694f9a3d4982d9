package existing

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/pattern"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type hostedZone struct {
	Name, CallerReference string
	Config                *route53v1.HostedZoneConfig
	VPCs                  []*route53v1.VPC
}

func (d *hostedZone) recordKey(it *item) state.Key {
	return it.place.key(statev1.Type_TYPE_HOSTED_ZONE, it.id)
}

func (d *hostedZone) isPrivate() bool { return d.Config.GetPrivateZone() || len(d.VPCs) > 0 }

var zoneID = pattern.Lazy(`^Z[A-Z0-9]{1,31}$`)

func (d *hostedZone) create(l *loader, it *item) error {
	if !zoneID().MatchString(it.id) {
		return apierr.BadRequest("the ID must be a Z, followed by up to 31 capital letters and digits")
	}
	config := &route53v1.HostedZoneConfig{Comment: nonEmpty(d.Config.GetComment()), PrivateZone: new(d.isPrivate())}
	req := &route53v1.CreateHostedZoneRequest{
		Name:             &d.Name,
		CallerReference:  new(cmp.Or(d.CallerReference, it.id)),
		HostedZoneConfig: config,
	}
	_, err := route53v1.NewRoute53Client(l.conn).CreateHostedZone(l.as(it.place, ids{service.HostedZoneID: {it.id}}), req)
	if err != nil && apierr.FromGRPC(err).Code == "DelegationSetNotAvailable" {
		return skip("Postern serves only one public zone for each name")
	}
	return err
}

func (d *hostedZone) link(l *loader, it *item) error {
	if d.isPrivate() && d.VPCs == nil {
		command := hostedZones.exports[0].command(hostedZones, "", it.id)
		if len(l.items[vpcs]) != 1 {
			l.remark(it, "is private, and resolves in no VPC until you add the output of: %s", command)
			return nil
		}
		only := l.items[vpcs][0].id
		if err := l.associate(it, only); err == nil {
			l.remark(it, "is assumed to be associated with %s. To be sure, add the output of: %s", only, command)
		}
	}
	for _, v := range d.VPCs {
		if err := l.tolerate(it, l.associate(it, v.GetVpcId())); err != nil {
			return err
		}
	}
	return nil
}

// associate associates a zone with a VPC of any account, if that VPC is loaded.
func (l *loader) associate(zone *item, vpcID string) error {
	r := l.view.Find(statev1.Type_TYPE_VPC, "", vpcID)
	if r == nil {
		return nil
	}
	client := route53v1.NewRoute53Client(l.conn)
	at := placeOfRecord(r)
	target := &route53v1.VPC{VpcId: &vpcID, VpcRegion: &at.Region}
	if at.Account != zone.place.Account {
		req := &route53v1.CreateVPCAssociationAuthorizationRequest{Id: zone.id, Vpc: target}
		if _, err := client.CreateVPCAssociationAuthorization(l.as(zone.place, nil), req); err != nil {
			return err
		}
	}
	_, err := client.AssociateVPCWithHostedZone(l.as(at, nil), &route53v1.AssociateVPCWithHostedZoneRequest{Id: zone.id, Vpc: target})
	return err
}

type zoneTagSet struct{ Tags []*route53v1.Tag }

func (d *zoneTagSet) link(l *loader, it *item) error {
	zone := l.byID[hostedZones][it.id]
	if zone == nil {
		l.remark(it, "was not loaded: no file describes that hosted zone")
	}
	tags := slices.DeleteFunc(d.Tags, func(t *route53v1.Tag) bool { return service.IsReservedTag(t.GetKey()) })
	if !l.created[zone] {
		return nil
	}
	// A request can add ten tags.
	for some := range slices.Chunk(tags, 10) {
		req := &route53v1.ChangeTagsForResourceRequest{ResourceType: "hostedzone", ResourceId: it.id, AddTags: some}
		if _, err := route53v1.NewRoute53Client(l.conn).ChangeTagsForResource(l.as(zone.place, nil), req); err != nil {
			return err
		}
	}
	return nil
}

// recordList is the output of list-resource-record-sets, which does not name its zone.
type recordList struct{ ResourceRecordSets []recordSet }

type recordSet struct {
	Name, Type                                     string
	SetIdentifier, Region, Failover, HealthCheckId *string
	Weight, TTL                                    *int64
	MultiValueAnswer                               *bool
	GeoLocation                                    *route53v1.GeoLocation
	AliasTarget                                    *route53v1.AliasTarget
	ResourceRecords                                []*route53v1.ResourceRecord
}

func canonical(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) + "." }

// privateNameServer is the first name server of all private zones on AWS.
const privateNameServer = "ns-1536.awsdns-00.co.uk."

// findZones returns the zones that the records can belong to. A public and a private zone often share a name.
func (d *recordList) findZones(l *loader, file string) []*item {
	var found []*item
	longest := 0
	for _, it := range l.items[hostedZones] {
		zone := it.decoded.(*hostedZone)
		if strings.Contains(path.Base(file), it.id) {
			return []*item{it}
		}
		if !d.fits(zone) || len(canonical(zone.Name)) < longest {
			continue
		}
		if len(canonical(zone.Name)) > longest {
			found = nil
			longest = len(canonical(zone.Name))
		}
		found = append(found, it)
	}
	if len(found) > 1 {
		found = slices.DeleteFunc(found, func(it *item) bool { return d.contradicts(it.decoded.(*hostedZone)) })
	}
	return found
}

func (d *recordList) fits(zone *hostedZone) bool {
	apex := canonical(zone.Name)
	return !slices.ContainsFunc(d.ResourceRecordSets, func(set recordSet) bool {
		return !strings.HasSuffix("."+canonical(set.Name), "."+apex) || set.Type == "SOA" && canonical(set.Name) != apex
	})
}

// contradicts reports whether the SOA record is that of a public zone although the zone is private, or the reverse.
func (d *recordList) contradicts(zone *hostedZone) bool {
	return slices.ContainsFunc(d.ResourceRecordSets, func(set recordSet) bool {
		return set.Type == "SOA" && len(set.ResourceRecords) > 0 &&
			strings.HasPrefix(set.ResourceRecords[0].GetValue(), privateNameServer) != zone.isPrivate()
	})
}

// recordsPerChange keeps a change within Route 53's limits for ordinary records.
const recordsPerChange = 100

func (d *recordList) link(l *loader, it *item) error {
	if len(d.ResourceRecordSets) == 0 {
		return nil
	}
	zones := d.findZones(l, it.file)
	if len(zones) != 1 {
		l.remark(it, "was not loaded: its records fit %s. Describe their zone, and put its ID into this file's name",
			wording.Counted(len(zones), "hosted zone"))
		return nil
	}
	zone := zones[0]
	if !l.created[zone] {
		return nil
	}
	var plain, aliases []recordSet
	for _, set := range d.ResourceRecordSets {
		switch {
		case set.Type == "SOA" || set.Type == "NS" && canonical(set.Name) == canonical(zone.decoded.(*hostedZone).Name):
			// The zone has Postern's name servers.
		case l.isUnloadedTarget(set.AliasTarget.GetDnsName()):
			l.remark(it, "has the record %s, whose target is not loaded", wording.Quoted(set.Name+" "+set.Type))
			l.writeUnknownRecord(zone, set)
		case set.AliasTarget != nil:
			aliases = append(aliases, set)
		default:
			plain = append(plain, set)
		}
		if set.HealthCheckId != nil {
			l.remark(it, "was loaded without the health check of %s", wording.Quoted(set.Name+" "+set.Type))
		}
	}
	var refused []recordSet
	for batch := range slices.Chunk(slices.Concat(plain, aliases), recordsPerChange) {
		if l.writeRecords(zone, batch...) != nil {
			refused = append(refused, slices.DeleteFunc(batch, func(set recordSet) bool { return l.writeRecords(zone, set) == nil })...)
		}
	}
	// An alias can point to an alias that comes later in the file.
	for before := 0; before != len(refused); {
		before = len(refused)
		refused = slices.DeleteFunc(refused, func(set recordSet) bool { return l.writeRecords(zone, set) == nil })
	}
	for _, set := range refused {
		if err := l.writeRecords(zone, set); err != nil {
			l.remark(it, "was loaded without the record %s: %s", wording.Quoted(set.Name+" "+set.Type), messageOf(err))
			l.writeUnknownRecord(zone, set)
		}
	}
	if slices.ContainsFunc(l.cut, func(p page) bool { return p.kind == recordSets && p.file == it.file }) {
		l.writeUnknownRecord(zone, recordSet{Name: "*." + zone.decoded.(*hostedZone).Name, Type: "A"})
	}
	return nil
}

// isUnloadedTarget reports whether a host is a load balancer, or an endpoint that the cluster lacks.
func (l *loader) isUnloadedTarget(host string) bool {
	if loadbalancer.IsHost(strings.TrimPrefix(canonical(host), "dualstack.")) {
		return true
	}
	id := endpointInName().FindString(host)
	return id != "" && l.view.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", id) == nil
}

var endpointInName = pattern.Lazy(`^vpce-[0-9a-f]{8,}`)

// writeUnknownRecord writes a placeholder for a record that gives a name its address, so that a trace treats the name as
// unknown instead of absent.
func (l *loader) writeUnknownRecord(zone *item, like recordSet) {
	value := map[string]string{"A": placeholder.Address, "CNAME": placeholder.Mark + ".invalid"}[like.Type]
	if value == "" {
		return
	}
	like.AliasTarget = nil
	like.ResourceRecords = []*route53v1.ResourceRecord{{Value: &value}}
	if l.writeRecords(zone, like) != nil {
		// Without the routing policy, this fails only if the name is invalid or has other records.
		_ = l.writeRecords(zone, recordSet{Name: like.Name, Type: like.Type, ResourceRecords: like.ResourceRecords})
	}
}

func (l *loader) writeRecords(zone *item, sets ...recordSet) error {
	batch := &route53v1.ChangeBatch{}
	for _, set := range sets {
		batch.Changes = append(batch.Changes, &route53v1.Change{Action: new("CREATE"), ResourceRecordSet: set.message()})
	}
	req := &route53v1.ChangeResourceRecordSetsRequest{Id: zone.id, ChangeBatch: batch}
	_, err := route53v1.NewRoute53Client(l.conn).ChangeResourceRecordSets(l.as(zone.place, nil), req)
	return err
}

// message leaves out the health check, which cannot be loaded. The record then counts as healthy.
func (set recordSet) message() *route53v1.ResourceRecordSet {
	m := &route53v1.ResourceRecordSet{
		Name:             &set.Name,
		Type:             &set.Type,
		SetIdentifier:    set.SetIdentifier,
		Weight:           set.Weight,
		Region:           set.Region,
		GeoLocation:      set.GeoLocation,
		Failover:         set.Failover,
		MultiValueAnswer: set.MultiValueAnswer,
		Ttl:              set.TTL,
		AliasTarget:      set.AliasTarget,
	}
	if set.AliasTarget == nil {
		m.Ttl = cmp.Or(set.TTL, new(int64(300)))
		m.ResourceRecords = &route53v1.ResourceRecords{Values: set.ResourceRecords}
	} else if set.AliasTarget.EvaluateTargetHealth == nil {
		m.AliasTarget.EvaluateTargetHealth = new(false)
	}
	return m
}
