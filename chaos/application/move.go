package application

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/reserves"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// ErrRemovesClient is returned if a fault takes down every place from which the client can call.
var ErrRemovesClient = errors.New("the failure removes the caller itself")

// ErrCannotMove is returned if a fault takes down the client's zone, and the request works from no subnet in another zone.
var ErrCannotMove = errors.New("the caller cannot leave its zone")

// maxOtherSubnets limits the subnets from which a client tries its request, when a fault removes its own zone.
const maxOtherSubnets = 6

// home is the place that the user has chosen for the client.
type home struct {
	client experiment.Client
	survey *adminv1.Survey
}

// Location returns the zone and the region of the place that the user has chosen. Both are empty outside VPCs.
func (a *Application) Location() (zone, region string) {
	return a.home.survey.GetClientZone(), a.home.survey.GetClientRegion()
}

// PlaceClientFor moves the client to a place that outlives the faults: to the user's own choice if possible, and
// otherwise to another subnet of the same VPC. Clients in several zones would go on calling from there.
func (a *Application) PlaceClientFor(ctx context.Context, faults []fault.Fault) error {
	isLost := func(kind fault.Kind, name string) bool {
		return slices.ContainsFunc(faults, func(f fault.Fault) bool { return f.Kind == kind && f.On[0] == name })
	}
	zone, region := a.Location()
	switch {
	case isLost(fault.Region, region):
		return ErrRemovesClient
	case isLost(fault.Zone, zone) && a.moved && !isLost(fault.Zone, a.healthy.GetClientZone()):
		return nil
	case isLost(fault.Zone, zone):
	case a.moved:
		a.moved = false
		return a.restartClient(ctx, a.home.client)
	default:
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(a.home.survey.GetClientVpcSubnets()), func(s *adminv1.SurveyedSubnet) bool {
		return isLost(fault.Zone, s.GetZone())
	})
	problem := fmt.Errorf("%w, and its VPC has no subnet in another zone", ErrRemovesClient)
	for _, subnet := range others[:min(len(others), maxOtherSubnets)] {
		c := a.home.client
		c.From = a.home.survey.GetClientVpc()
		c.Subnet = subnet.GetId()
		c.SecurityGroups = a.home.survey.GetClientSecurityGroups()
		response, err := a.explainRequest(ctx, c)
		if err != nil {
			return err
		}
		if s := surveyOf(response); s.stopAmong(s.selected) != nil {
			stop := reserves.DescribeHop(s.stopAmong(s.selected))
			problem = fmt.Errorf("%w: from %s, the request is stopped at %s", ErrCannotMove, a.labels.of(c.Subnet, ""), stop)
			continue
		}
		a.moved = true
		if err := a.restartClient(ctx, c); err != nil {
			return fmt.Errorf("from the subnet %s, %w", a.labels.of(c.Subnet, ""), err)
		}
		return nil
	}
	return problem
}

// restartClient replaces the running client with one that has other settings.
func (a *Application) restartClient(ctx context.Context, c experiment.Client) error {
	if a.healthy != nil {
		// The new client must not take the remains of a failover for the healthy state.
		if _, err := a.awaitHealth(ctx); err != nil {
			return err
		}
	}
	a.Close()
	a.cfg.Client = c
	return a.start(ctx)
}
