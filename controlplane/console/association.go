package console

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// dnsPatience limits how long a page waits for the DNS servers if their progress is only a part of the page.
const dnsPatience = 2 * time.Second

// associationPanel is the data for the template "associations". It shows the VPC endpoints that are
// associated with a private API, and how far the DNS name of each association has propagated.
type associationPanel struct {
	List []association
	// Associate is the form that associates another endpoint. It is nil if there is no endpoint to choose.
	Associate *form
	// Problem explains why the progress of the names is unknown.
	Problem string
	// Every is the reload interval that the panel needs, in seconds. It is 0 if no name is propagating.
	Every int
}

// association is a VPC endpoint that is associated with an API, or that was disassociated so recently that
// its name may still resolve.
type association struct {
	Endpoint, VPC ref
	// Host is the DNS name that the association creates.
	Host string
	// Removed is true if the endpoint is no longer associated.
	Removed bool
	// Progress is nil if the cluster reports no DNS change of Host.
	Progress     *nameProgress
	Disassociate form
}

// associationsOf returns the association panel of an API. Its forms lead back to the page here.
func (v *visit) associationsOf(api *apigatewayv1.RestApi, vpcs []vpc, here string) associationPanel {
	var panel associationPanel
	if !isPrivate(api) {
		return panel
	}
	ctx, cancel := context.WithTimeout(v.ctx, dnsPatience)
	defer cancel()
	associated := api.GetEndpointConfiguration().GetVpcEndpointIds()
	followed, err := v.admin.FollowDnsChanges(ctx, &adminv1.FollowDnsChangesRequest{Subject: api.GetId()})
	if err != nil && len(associated) > 0 {
		e := apierr.FromGRPC(err)
		panel.Problem = e.Message
		if e.Kind != apierr.KindAccessDenied {
			panel.Every = seldom
		}
	}
	for _, id := range slices.Concat(associated, disassociated(api, followed)) {
		a := association{
			Endpoint:     endpointRef(id, ""),
			Host:         api.GetId() + "-" + id + "." + partition.APIDomain(v.User.Region),
			Removed:      !slices.Contains(associated, id),
			Disassociate: v.associationForm(api, "remove", here, hidden(associatedEndpoint, id)),
		}
		a.Progress = progressOfName(a.Host, followed)
		if a.Removed && (a.Progress == nil || a.Progress.Finished()) {
			continue
		}
		a.findIn(vpcs)
		a.Disassociate.Submit = "Disassociate"
		a.Disassociate.Confirm = "Disassociate the endpoint " + a.Endpoint.String() + "? Its DNS name for this API will stop resolving."
		if every := a.Progress.renewal(); every != 0 && panel.Every != often {
			panel.Every = every
		}
		panel.List = append(panel.List, a)
	}
	var free []*ec2v1.VpcEndpoint
	for _, in := range vpcs {
		for _, e := range in.Endpoints {
			if !slices.Contains(associated, e.GetVpcEndpointId()) && !strings.HasPrefix(e.GetState(), "delet") {
				free = append(free, e)
			}
		}
	}
	if len(free) > 0 {
		choice := field{Name: associatedEndpoint, Label: "VPC endpoint", Kind: "choice", Options: endpointOptions(free)}
		panel.Associate = new(v.associationForm(api, "add", here, choice))
		panel.Associate.Submit = "Associate"
	}
	return panel
}

// findIn adds the names of the association's endpoint and VPC, if the endpoint is in one of the VPCs.
func (a *association) findIn(vpcs []vpc) {
	for _, in := range vpcs {
		for _, e := range in.Endpoints {
			if id := e.GetVpcEndpointId(); id == a.Endpoint.ID {
				a.Endpoint = endpointRef(id, nameTag(e.GetTags()))
				a.VPC = vpcRef(in.GetVpcId(), in.Name)
			}
		}
	}
}

// associatedEndpoint is the form field that names the endpoint to associate or disassociate.
const associatedEndpoint = "patch_operations.0.value"

// associationForm returns the form that adds an endpoint to an API or removes it, as op says.
func (v *visit) associationForm(api *apigatewayv1.RestApi, op, here string, endpoint field) form {
	return form{
		As:         v.User,
		Operations: []string{"apigateway update-rest-api"},
		Next:       here + "#associations",
		Fields: []field{
			hidden("rest_api_id", api.GetId()),
			hidden("patch_operations.0.op", op),
			hidden("patch_operations.0.path", "/endpointConfiguration/vpcEndpointIds"),
			endpoint,
		},
	}
}

// disassociated returns the IDs of the endpoints that appear in an API's DNS changes, but are no longer
// associated with the API.
func disassociated(api *apigatewayv1.RestApi, followed *adminv1.FollowDnsChangesResponse) []string {
	var ids []string
	for _, change := range followed.GetChanges() {
		for _, name := range change.GetRemoved() {
			of, id, ok := splitAssociationName(name)
			if ok && of == api.GetId() && !slices.Contains(api.GetEndpointConfiguration().GetVpcEndpointIds(), id) {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// splitAssociationName returns the IDs in a name of the form API-VPCE.execute-api.REGION.amazonaws.com.
func splitAssociationName(name string) (api, endpoint string, ok bool) {
	label, _, _ := strings.Cut(name, ".execute-api.")
	api, endpoint, _ = strings.Cut(label, "-")
	return api, endpoint, label != name && strings.HasPrefix(endpoint, "vpce-")
}

// nameProgress says how far the latest change of a DNS name has propagated.
type nameProgress struct {
	change *adminv1.DnsChangeStatus
	// Removal is true if the change removes the name.
	Removal bool
	// NameServers and Resolvers count the servers that give only the new answer.
	NameServers, Resolvers tally
	// Waiting holds the unfinished steps, in the order in which they will finish.
	Waiting []progress.Step
	// Unreached maps each DNS server that did not respond to the reason.
	Unreached map[string]string
}

// tally counts the servers that have finished.
type tally struct{ Done, All int }

// progressOfName returns the progress of the latest change of host, or nil if followed contains no such change.
func progressOfName(host string, followed *adminv1.FollowDnsChangesResponse) *nameProgress {
	name := host + "."
	var latest *adminv1.DnsChangeStatus
	for _, change := range followed.GetChanges() {
		if slices.Contains(change.GetNames(), name) {
			latest = change
		}
	}
	if latest == nil {
		return nil
	}
	p := &nameProgress{change: latest, Removal: slices.Contains(latest.GetRemoved(), name), Unreached: followed.GetUnreached()}
	steps := slices.DeleteFunc(progress.Steps(followed), func(s progress.Step) bool { return s.Change != latest })
	for _, s := range steps {
		count := &p.NameServers
		if s.Kind == "resolver" {
			count = &p.Resolvers
		}
		count.All++
		if s.State == progress.Done {
			count.Done++
		}
	}
	p.Waiting = (&journey{Steps: steps}).Waiting()
	return p
}

// URL returns the page of the change.
func (p *nameProgress) URL() string {
	return Prefix + "changes/" + strconv.FormatUint(p.change.GetIndex(), 10)
}

// Finished reports whether all name servers and resolvers are known to give only the new answer.
func (p *nameProgress) Finished() bool {
	return p.change.GetStatus() == "INSYNC" && len(p.Waiting) == 0 && len(p.Unreached) == 0
}

// Slowest returns the unfinished steps that will finish last. There can be a resolver for each of hundreds
// of VPCs.
func (p *nameProgress) Slowest() []progress.Step {
	const shown = 8
	return p.Waiting[max(0, len(p.Waiting)-shown):]
}

// Remaining says in one sentence how long the propagation will still take.
func (p *nameProgress) Remaining() string {
	if len(p.Waiting) == 0 {
		return "Not every DNS server has reported its progress."
	}
	// Resolvers cannot finish before the name servers, so report a name server that is stuck first.
	for _, s := range p.Waiting {
		if s.Kind != "resolver" && s.Until.IsZero() {
			return fmt.Sprintf("Waiting for %s (%s).", s.Place, s.Words())
		}
	}
	switch last := p.Waiting[len(p.Waiting)-1]; {
	case last.Until.IsZero():
		return fmt.Sprintf("Waiting for %s (%s).", last.Place, last.Words())
	case last.UntilWall.IsZero():
		return "Propagation is paused, because the DNS clock is frozen."
	default:
		return "About " + left(last.UntilWall) + " remaining."
	}
}

// renewal returns the reload interval in seconds, or 0 if there is nothing to wait for.
func (p *nameProgress) renewal() int {
	switch {
	case p == nil || p.Finished():
		return 0
	case len(p.Unreached) > 0:
		return seldom
	}
	return often
}
