package console

import (
	"cmp"
	"strings"
	"sync"
	"unicode"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// directory finds the names of the user's APIs, VPCs and VPC endpoints by their IDs. It lists each kind at
// most once, when a page first needs a name of that kind. If the user may not list a kind, its objects have
// no names, and pages show their IDs.
type directory struct {
	apis, vpcs, endpoints func() map[string]string
}

func (v *visit) directory() directory {
	return directory{
		apis: sync.OnceValue(func() map[string]string {
			names := map[string]string{}
			all, _ := pages(func(position *string) ([]*apigatewayv1.RestApi, string, error) {
				answer, err := v.gateway.GetRestApis(v.ctx, &apigatewayv1.GetRestApisRequest{Limit: new(int32(500)), Position: position})
				return answer.GetItem(), answer.GetPosition(), err
			})
			for _, api := range all {
				names[api.GetId()] = api.GetName()
			}
			return names
		}),
		vpcs: sync.OnceValue(func() map[string]string {
			names := map[string]string{}
			answer, _ := v.ec2.DescribeVpcs(v.ctx, &ec2v1.DescribeVpcsRequest{})
			for _, vpc := range answer.GetVpcs() {
				names[vpc.GetVpcId()] = nameTag(vpc.GetTags())
			}
			return names
		}),
		endpoints: sync.OnceValue(func() map[string]string {
			names := map[string]string{}
			answer, _ := v.ec2.DescribeVpcEndpoints(v.ctx, &ec2v1.DescribeVpcEndpointsRequest{})
			for _, e := range answer.GetVpcEndpoints() {
				names[e.GetVpcEndpointId()] = nameTag(e.GetTags())
			}
			return names
		}),
	}
}

// API returns a reference to an API.
func (d directory) API(id string) ref { return known(d.apis(), id, apiRef) }

// VPC returns a reference to a VPC.
func (d directory) VPC(id string) ref { return known(d.vpcs(), id, vpcRef) }

// Endpoint returns a reference to a VPC endpoint.
func (d directory) Endpoint(id string) ref { return known(d.endpoints(), id, endpointRef) }

// Subjects returns references to the objects in the subject of a hop, which is a comma-separated list.
func (d directory) Subjects(subject string) (refs []ref) {
	for id := range strings.SplitSeq(subject, ",") {
		id = strings.TrimSpace(id)
		switch {
		case strings.HasPrefix(id, "vpce-"):
			refs = append(refs, d.Endpoint(id))
		case strings.HasPrefix(id, "vpc-"):
			refs = append(refs, d.VPC(id))
		case id == "":
		case integrationName(id) != id:
			refs = append(refs, ref{Label: integrationName(id)})
		case d.apis()[id] != "":
			refs = append(refs, d.API(id))
		default:
			refs = append(refs, ref{ID: id})
		}
	}
	return refs
}

// known returns the reference to an object. The reference has no link if the object is not among the names,
// because the object was deleted, belongs to another account or is hidden from the user.
func known(names map[string]string, id string, refer func(id, name string) ref) ref {
	name, ok := names[id]
	if !ok {
		return ref{ID: id}
	}
	return refer(id, name)
}

// inSentence returns an object's name for use inside a sentence, or its ID if it has no name. It does for
// plain text what <bdi> does for HTML: a right-to-left name cannot reorder the words around it.
func inSentence(name, id string) string {
	const firstStrongIsolate, popIsolate = "\u2068", "\u2069"
	// Hebrew is the first right-to-left script in Unicode.
	const firstRightToLeft = 0x590
	name = cmp.Or(name, id)
	if !strings.ContainsFunc(name, func(r rune) bool { return r >= firstRightToLeft }) {
		return name
	}
	parts := strings.FieldsFunc(name, func(r rune) bool { return unicode.Is(unicode.Bidi_Control, r) })
	return firstStrongIsolate + strings.Join(parts, "") + popIsolate
}
