package leniency

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/resourcetype"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// doubtsOfLeftOutFilters returns a doubt for each web ACL or firewall that a stack has left out, and that refers to a record.
func doubtsOfLeftOutFilters(v *state.View, r *statev1.Record) (doubts []Doubt) {
	k := r.GetKey()
	var reference string
	switch k.GetType() {
	case statev1.Type_TYPE_STAGE:
		reference = "/restapis/" + strings.Replace(k.GetId(), "/", "/stages/", 1) + `"`
	case statev1.Type_TYPE_LOAD_BALANCER:
		reference = r.GetLoadBalancer().GetBalancer().GetLoadBalancerArn()
	case statev1.Type_TYPE_VPC:
		reference = k.GetId()
	default:
		return nil
	}
	for record := range v.List(statev1.Type_TYPE_STACK_RESOURCE, k.GetAccount(), k.GetRegion(), "") {
		filter := record.GetStackResource()
		if filter.GetStatus() == "DELETE_COMPLETE" {
			continue
		}
		if strings.Contains(filter.GetState().GetProperties(), reference) && IsFilter(filter.GetType()) {
			text := fmt.Sprintf("On AWS, %s (%s) can block requests at the %s, but Postern does not simulate it.",
				filter.GetLogicalId(), filter.GetType(), describeKey(state.KeyOf(k)))
			doubts = append(doubts, Doubt{Name: string(mark.LeftOut), Text: text, IsGap: true})
		}
	}
	return doubts
}

// IsLeftOut reports whether a stack has skipped a resource, or has created it on the server of other services. Either way,
// no request passes the resource here.
func IsLeftOut(r *statev1.StackResource) bool {
	var attributes struct {
		LeftOut     bool
		RemoteStack string `json:"Postern::RemoteStack"`
	}
	err := json.Unmarshal([]byte(r.GetState().GetAttributes()), &attributes)
	return err == nil && r.GetStatus() != "DELETE_COMPLETE" && (attributes.LeftOut || attributes.RemoteStack != "")
}

// IsFilter reports whether a resource type of stacks has the doubt left-out wherever it can block requests.
func IsFilter(kind string) bool { return resourcetype.Of(kind).Has(resourcetype.Filters) }

type inventedIDsKey struct{}

// InventedIDs returns the physical IDs of the left-out resources, other than ARNs and the names that their templates state.
// The caller must not modify the result.
func InventedIDs(v *state.View) []string {
	return state.Memoize(v, inventedIDsKey{}, func(v *state.View) (ids []string) {
		for record := range v.All(statev1.Type_TYPE_STACK_RESOURCE) {
			r := record.GetStackResource()
			id := r.GetState().GetPhysicalId()
			if !strings.HasPrefix(id, "arn:") && !strings.Contains(r.GetState().GetProperties(), id) && IsLeftOut(r) {
				ids = append(ids, id)
			}
		}
		return ids
	})
}
