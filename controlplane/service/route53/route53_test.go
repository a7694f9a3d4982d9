package route53

import (
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/service/ec2"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// zoneLab is a Route 53 service together with an EC2 service.
type zoneLab struct {
	*servicetest.Lab
	route53v1.Route53Server
	references int
}

func newZoneLab(t *testing.T) *zoneLab {
	t.Helper()
	l := servicetest.NewLab(t, ec2.New)
	return &zoneLab{Lab: l, Route53Server: New(l.Config)}
}

func (l *zoneLab) makeZone(name, vpc string) string {
	l.Helper()
	l.references++
	req := &route53v1.CreateHostedZoneRequest{Name: &name, CallerReference: new(fmt.Sprint(l.references))}
	if vpc != "" {
		req.Vpc = &route53v1.VPC{VpcRegion: new(servicetest.Region), VpcId: &vpc}
	}
	answer, err := l.CreateHostedZone(l.Ctx(), req)
	return bareID(servicetest.Must(l.T, answer, err).GetHostedZone().GetId(), "hostedzone")
}

func (l *zoneLab) makeVPC() string {
	l.Helper()
	answer, err := l.CreateVpc(l.Ctx(), &ec2v1.CreateVpcRequest{CidrBlock: new("10.0.0.0/16")})
	return servicetest.Must(l.T, answer, err).GetVpc().GetVpcId()
}

// set parses a change such as "CREATE www.example.com 60 A v1|v2" or "UPSERT
// a.example.com ALIAS A ZONE target".
func set(line string) *route53v1.Change {
	words := strings.SplitN(line, " ", 5)
	s := &route53v1.ResourceRecordSet{Name: &words[1], Type: &words[3]}
	if words[2] == "ALIAS" {
		zone, target, _ := strings.Cut(words[4], " ")
		s.AliasTarget = &route53v1.AliasTarget{HostedZoneId: &zone, DnsName: &target, EvaluateTargetHealth: new(false)}
	} else {
		var ttl int64
		if _, err := fmt.Sscan(words[2], &ttl); err != nil {
			panic(err)
		}
		s.Ttl, s.ResourceRecords = &ttl, &route53v1.ResourceRecords{}
		for value := range strings.SplitSeq(words[4], "|") {
			s.ResourceRecords.Values = append(s.ResourceRecords.Values, &route53v1.ResourceRecord{Value: &value})
		}
	}
	return &route53v1.Change{Action: &words[0], ResourceRecordSet: s}
}

func (l *zoneLab) change(zone string, lines ...string) (*route53v1.ChangeInfo, error) {
	batch := &route53v1.ChangeBatch{}
	for _, line := range lines {
		batch.Changes = append(batch.Changes, set(line))
	}
	answer, err := l.ChangeResourceRecordSets(l.Ctx(), &route53v1.ChangeResourceRecordSetsRequest{Id: zone, ChangeBatch: batch})
	return answer.GetChangeInfo(), err
}

func (l *zoneLab) mustChange(zone string, lines ...string) *route53v1.ChangeInfo {
	l.Helper()
	info, err := l.change(zone, lines...)
	return servicetest.Must(l.T, info, err)
}

// sets returns a zone's record sets, one per line.
func (l *zoneLab) sets(zone string) []string {
	l.Helper()
	answer, err := l.ListResourceRecordSets(l.Ctx(), &route53v1.ListResourceRecordSetsRequest{Id: zone})
	var all []string
	for _, s := range servicetest.Must(l.T, answer, err).GetResourceRecordSets() {
		line := s.GetName() + " " + s.GetType()
		if a := s.GetAliasTarget(); a != nil {
			line += " alias " + a.GetDnsName()
		}
		for _, r := range s.GetResourceRecords().GetValues() {
			line += " " + r.GetValue()
		}
		all = append(all, line)
	}
	return all
}

// newest returns the change that was committed last.
func (l *zoneLab) newest() *statev1.DnsChange {
	var newest *statev1.Record
	for r := range l.View().All(statev1.Type_TYPE_DNS_CHANGE) {
		if r.GetCreateIndex() > newest.GetCreateIndex() {
			newest = r
		}
	}
	return newest.GetDnsChange()
}
