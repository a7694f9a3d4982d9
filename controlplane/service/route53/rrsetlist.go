package route53

import (
	"context"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dnsprop/rdata"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	maxListedSets  = 300
	maxListedZones = 100
)

// maxItems parses the page size in a request. The parameter most is the largest size that it returns.
func maxItems(text *string, most int) (int, error) {
	if text == nil {
		return most, nil
	}
	n, err := strconv.Atoi(*text)
	if err != nil || n < 1 {
		return 0, invalidInput("The value '%s' of maxitems is not a positive integer", *text)
	}
	return min(n, most), nil
}

// ListResourceRecordSets lists a zone's record sets, sorted by name, type and identifier. Names are compared
// with their labels reversed, as in com.example.www.
func (s *server) ListResourceRecordSets(
	ctx context.Context, req *route53v1.ListResourceRecordSetsRequest,
) (*route53v1.ListResourceRecordSetsResponse, error) {
	v, c, r, err := service.ReadRecord(ctx, s.cfg, findZone, req.GetId())
	if err != nil {
		return nil, err
	}
	n, err := maxItems(req.Maxitems, maxListedSets)
	if err != nil {
		return nil, err
	}
	z := r.GetHostedZone()
	start := ""
	switch {
	case req.GetIdentifier() != "" && req.GetType() == "":
		return nil, invalidInput("The request contains an identifier but no type")
	case req.GetName() != "":
		name, err := rdata.Owner(req.GetName())
		if err != nil {
			return nil, invalidInput("Invalid name '%s': %v", req.GetName(), err)
		}
		start = setID(z, name, req.GetType())
		if req.GetIdentifier() != "" {
			start += " " + req.GetIdentifier()
		}
	case req.GetType() != "":
		return nil, invalidInput("The request contains a type but no name")
	}
	answer := &route53v1.ListResourceRecordSetsResponse{IsTruncated: new(false), MaxItems: new(strconv.Itoa(n))}
	for r := range setsOf(v, c, z) {
		set := r.GetRrset()
		if strings.Compare(r.GetKey().GetId(), start) < 0 {
			continue
		}
		if len(answer.ResourceRecordSets) == n {
			answer.IsTruncated = new(true)
			answer.NextRecordName, answer.NextRecordType = new(rdata.Shown(set.GetName())), new(set.GetType())
			answer.NextRecordIdentifier = shownSet(set).SetIdentifier
			break
		}
		answer.ResourceRecordSets = append(answer.ResourceRecordSets, shownSet(set))
	}
	return answer, nil
}

func shownSet(set *statev1.ResourceRecordSet) *route53v1.ResourceRecordSet {
	shown := &route53v1.ResourceRecordSet{Name: new(rdata.Shown(set.GetName())), Type: new(set.GetType())}
	showRouting(shown, set)
	if a := set.GetAlias(); a != nil {
		shown.AliasTarget = &route53v1.AliasTarget{
			HostedZoneId:         new(a.GetHostedZoneId()),
			DnsName:              new(rdata.Shown(a.GetDnsName())),
			EvaluateTargetHealth: new(a.GetEvaluateTargetHealth()),
		}
		return shown
	}
	shown.Ttl = new(int64(set.GetTtl()))
	shown.ResourceRecords = &route53v1.ResourceRecords{}
	for _, value := range set.GetValues() {
		shown.ResourceRecords.Values = append(shown.ResourceRecords.Values, &route53v1.ResourceRecord{Value: new(value)})
	}
	return shown
}
