package apigateway

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// PendingEdit is an API whose saved definition a stage does not serve.
type PendingEdit struct {
	API string
	// Stage is "" if the API has no stage at all.
	Stage string
	// Changes lists what a new deployment to the stage would change.
	Changes []string
}

// maxCompared is the number of stages that PendingEdits compares with their APIs.
const maxCompared = 25

// PendingEdits finds the undeployed changes in the caller's account and region, the latest first. It does not
// check the caller's permissions.
//
// A comparison reads a whole API, so PendingEdits compares only the maxCompared stages that most likely differ.
// It returns the number of further stages that may differ as uncompared.
func PendingEdits(v *state.View, who service.Caller) (edits []PendingEdit, uncompared int, err error) {
	compared := 0
	for _, c := range editCandidates(v, who) {
		if c.stage == "" {
			edits = append(edits, PendingEdit{API: c.api})
			continue
		}
		if compared == maxCompared {
			uncompared++
			continue
		}
		compared++
		a, err := findAPI(v, who, c.api, nil)
		if err != nil {
			return nil, 0, err
		}
		changes, err := a.changesWithPolicySince(c.deployment)
		if err != nil {
			return nil, 0, err
		}
		if len(changes) > 0 {
			edits = append(edits, PendingEdit{API: c.api, Stage: c.stage, Changes: changes})
		}
	}
	return edits, uncompared, nil
}

// editCandidate is a stage that may differ from its API, or an API without stages.
type editCandidate struct {
	api, stage, deployment string
	// written is the index of the last write to the API.
	written uint64
}

// editCandidates finds the stages whose API was written after their deployment was created. Every write to
// a part of an API also writes the API's own record, so the indexes of the records tell, and no API or
// deployment is decoded.
//
// A write to a stage counts as a write to its API too, although it edits nothing. APIs whose last write was
// to a stage therefore come last.
func editCandidates(v *state.View, who service.Caller) []editCandidate {
	var likely, unlikely []editCandidate
	for api := range v.ListRefs(statev1.Type_TYPE_REST_API, who.Account, who.Region, "") {
		id := api.Key.ID
		stages := slices.Collect(v.ListRefs(statev1.Type_TYPE_STAGE, who.Account, who.Region, id+"/"))
		if len(stages) == 0 {
			likely = append(likely, editCandidate{api: id, written: api.ModifyIndex})
		}
		list := &likely
		if slices.ContainsFunc(stages, func(s state.Ref) bool { return s.ModifyIndex == api.ModifyIndex }) {
			list = &unlikely
		}
		for _, ref := range stages {
			stage := ref.Read().GetStage()
			for d := range v.ListRefs(statev1.Type_TYPE_DEPLOYMENT, who.Account, who.Region, id+"/"+stage.GetDeploymentId()) {
				if d.CreateIndex < api.ModifyIndex {
					*list = append(*list, editCandidate{id, stage.GetStageName(), stage.GetDeploymentId(), api.ModifyIndex})
				}
			}
		}
	}
	latestFirst := func(a, b editCandidate) int { return cmp.Compare(b.written, a.written) }
	slices.SortStableFunc(likely, latestFirst)
	slices.SortStableFunc(unlikely, latestFirst)
	return append(likely, unlikely...)
}

// equalJSON reports whether two documents differ at most in white space and in the order of keys.
func equalJSON(a, b string) bool {
	var x, y any
	return a == b || json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x, y)
}
