package console

import (
	"cmp"
	"fmt"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// edgeTimeout is how long an edge may take to serve the newest version before it counts as stale.
const edgeTimeout = time.Second

// edgeSurvey is the evidence for a statement about what is served.
type edgeSurvey struct {
	Total int
	// Silent names the edges that are out of touch, have rejected a part of their configuration, or are stale.
	Silent []string
	// Outages describes the outages that are in force. Any of them may keep requests from the edges.
	Outages []string
	// Problem explains why the edges could not be examined.
	Problem string
}

// surveyEdges finds out whether the edges serve the newest version. It waits up to edgeTimeout for them.
func (v *visit) surveyEdges() edgeSurvey {
	var version uint64
	for deadline := time.Now().Add(edgeTimeout); ; time.Sleep(edgeTimeout / 20) {
		status, err := v.admin.Status(v.ctx, &adminv1.StatusRequest{})
		if err != nil && apierr.FromGRPC(err).Kind == apierr.KindAccessDenied {
			return edgeSurvey{Problem: "you may not read the cluster’s status"}
		}
		if err != nil {
			return edgeSurvey{Problem: "the cluster’s status is not available"}
		}
		version = cmp.Or(version, status.GetIndex())
		var silent, behind []string
		edges, _ := split(status.GetPlaces())
		for _, edge := range edges {
			if edge.GetState() == "unreachable" || edge.GetState() == "nacked" {
				silent = append(silent, edge.GetId())
			} else if edge.GetVersion() < version {
				behind = append(behind, edge.GetId())
			}
		}
		if len(behind) == 0 || time.Now().After(deadline) {
			return edgeSurvey{Total: len(edges), Silent: append(silent, behind...), Outages: outagesOf(status)}
		}
	}
}

func outagesOf(status *adminv1.StatusResponse) (outages []string) {
	for _, f := range status.GetDns().GetFaults() {
		if f.GetOutage() != "" && !fault.IsRecordOfCalls(f) {
			outages = append(outages, f.GetOutage())
		}
	}
	return outages
}

// Current reports whether every edge is known to serve the newest version.
func (s edgeSurvey) Current() bool { return s.Total > 0 && len(s.Silent) == 0 }

// Troubled reports whether the edges were examined, and the result casts doubt on what is served.
func (s edgeSurvey) Troubled() bool { return s.Problem == "" && (!s.Current() || len(s.Outages) > 0) }

// Sentence states what the survey examined and found.
func (s edgeSurvey) Sentence() string {
	switch {
	case s.Problem != "":
		return "The edges were not examined, because " + s.Problem + ". An edge may serve an older version."
	case s.Total == 0:
		return "The cluster has no edge, so nothing is served."
	case len(s.Silent) > 0:
		return fmt.Sprintf("%s may serve an older version, with older policies. The newest version is confirmed on %s.",
			progress.Names(s.Silent, 4), ofAll(s.Total-len(s.Silent), s.Total, "edge"))
	case len(s.Outages) > 0:
		return "The newest version is on every edge, but requests may fail because of an outage: " + progress.Names(s.Outages, 3) + "."
	}
	return "The newest version is on " + ofAll(s.Total, s.Total, "edge") + ". Caches and DNS were not examined."
}
