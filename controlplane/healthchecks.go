package controlplane

import (
	"context"

	"github.com/posternhq/postern/controlplane/apierr"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// observeHealthCheck asks all DNS servers for their latest observations of a Route 53 health check.
func (s *Server) observeHealthCheck(ctx context.Context, id string) ([]*route53v1.HealthCheckObservation, error) {
	query := &syncv1.Query{Question: &syncv1.Query_Check{Check: &dnsv1.CheckQuestion{Id: id}}}
	asked, err := s.newClusterQuerier().Ask(ctx, syncv1.Domain_DOMAIN_DNS, query)
	if err != nil {
		return nil, err
	}
	var all []*route53v1.HealthCheckObservation
	for _, r := range asked.Replies {
		all = append(all, r.GetAnswer().GetCheck().GetObservations()...)
	}
	return all, nil
}

// explainAtPlace returns the answer of the question's place at one of the DNS servers.
func (s *Server) explainAtPlace(ctx context.Context, q *dnsv1.Question) (*dnsv1.PlaceAnswer, error) {
	asked, err := s.newClusterQuerier().Ask(ctx, syncv1.Domain_DOMAIN_DNS, &syncv1.Query{Question: &syncv1.Query_Name{Name: q}})
	if err != nil {
		return nil, err
	}
	for _, r := range asked.Replies {
		if places := r.GetAnswer().GetExplanation().GetPlaces(); len(places) > 0 {
			return places[0], nil
		}
	}
	return nil, apierr.New(apierr.KindUnavailable, "", "No DNS server reports the health of the records. Check them with postern status")
}
