package leniency

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/checktarget"
	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Doubt is a reason why AWS could treat a request differently, if the request passes a certain resource.
type Doubt struct {
	// Name is the kind of a finding or the name of a setting. It contains no spaces or commas.
	Name, Text string
	// IsGap is true if Postern does not know what AWS would do, and false if it knows that AWS is stricter.
	IsGap bool
	// NeedsCookies is true if the doubt concerns only clients that send cookies.
	NeedsCookies bool
	// Backend is set if the doubt concerns only the requests that lead to a certain backend.
	Backend Backend
}

// Backend identifies what some methods of a stage call. At most one field is set.
type Backend struct {
	// Function is the name of a Lambda function.
	Function string
	// ServersOf is the ID of an API, and stands for all HTTP servers that the API calls.
	ServersOf string
}

// AlarmWithoutData names the doubt about a health check that follows a metric of which Postern has no data.
const AlarmWithoutData = "alarm-without-data"

// targetChoices lists the beginnings of the names of settings that only decide which target of a group gets a request.
var targetChoices = []string{"stickiness.", "load_balancing.algorithm.", "slow_start."}

// doubtsKey is the key under which a View stores the doubts about a record.
type doubtsKey state.Key

// Doubts returns the doubts about the requests that pass a record. Those about an API's backends belong to its stages. The
// result is stored in the View, so sources must always be the same, and the caller must not modify the result.
func Doubts(v *state.View, r *statev1.Record, sources GapSources) []Doubt {
	return state.Memoize(v, doubtsKey(state.KeyOf(r.GetKey())), func(v *state.View) []Doubt {
		within := scope{account: r.GetKey().GetAccount(), only: r}
		doubts := doubtsOfLeftOutFilters(v, r)
		for _, f := range find(v, within) {
			doubts = append(doubts, Doubt{Name: string(f.Kind), Text: f.Message})
		}
		if text := checktarget.MissingData(v, r); text != "" {
			return append(doubts, Doubt{Name: AlarmWithoutData, Text: text, IsGap: true})
		}
		for _, f := range gaps(v, within, sources) {
			doubts = append(doubts, doubtsOfGap(f, r)...)
		}
		return doubts
	})
}

func doubtOfUse(use mark.Use, subject string) Doubt {
	return Doubt{
		Name:  strings.Fields(use.Setting.Name)[0],
		Text:  fmt.Sprintf("This setting of the %s has no effect in Postern: %s.", subject, use.Text),
		IsGap: true,
	}
}

func doubtsOfGap(f Finding, r *statev1.Record) []Doubt {
	switch {
	case f.Kind.IsRoutine():
		return nil
	case f.Kind == mark.UncheckedPrimary && !r.GetRrset().GetAlias().GetEvaluateTargetHealth():
		// The record never fails over, here as on AWS.
		return nil
	case len(f.uses) == 0:
		return []Doubt{{Name: string(f.Kind), Text: f.Message, IsGap: true, Backend: f.backend}}
	}
	var doubts []Doubt
	for _, use := range f.uses {
		begins := func(prefix string) bool { return strings.HasPrefix(use.Setting.Name, prefix) }
		group := r.GetTargetGroup()
		if use.Setting.Routine || len(group.GetTargets()) == 1 && slices.ContainsFunc(targetChoices, begins) {
			continue
		}
		doubt := doubtOfUse(use, describeKey(f.Subject))
		// A network load balancer recognizes a client by its address instead.
		doubt.NeedsCookies = begins("stickiness.") && strings.HasPrefix(group.GetGroup().GetProtocol(), "HTTP")
		doubts = append(doubts, doubt)
	}
	return doubts
}
