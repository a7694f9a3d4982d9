package console

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// PendingEdit is an API whose saved definition a stage does not serve.
type PendingEdit struct {
	API string
	// Stage is "" if the API has no stage at all.
	Stage string
	// Changes lists what a new deployment to the stage would change.
	Changes []string
}

// Summary describes the first changes.
func (d PendingEdit) Summary() string {
	const shown = 2
	if more := len(d.Changes) - shown; more > 0 {
		return fmt.Sprintf("%s; and %d more", strings.Join(d.Changes[:shown], "; "), more)
	}
	return strings.Join(d.Changes, "; ")
}

// StageRef refers to the stage.
func (d PendingEdit) StageRef() ref { return stageRef(d.API, d.Stage) }

// pendingEditList holds the latest undeployed changes that the user may see.
type pendingEditList struct {
	Rows []PendingEdit
	// Partial is true if there may be undeployed changes that are not in Rows.
	Partial bool
}

func (v *visit) pendingEditList() (pendingEditList, error) {
	if v.cfg.PendingEdits == nil {
		return pendingEditList{}, apierr.Internal("This node cannot compare APIs with their stages")
	}
	edits, uncompared, err := v.cfg.PendingEdits(v.ctx, v.User.Account, v.User.Region)
	if err != nil {
		return pendingEditList{}, err
	}
	// Check more edits than fit, because the user may not be allowed to read all of them.
	checks := make([]error, min(len(edits), 2*overviewRows))
	var checking sync.WaitGroup
	for i := range checks {
		checking.Go(func() { checks[i] = v.readPendingEdit(edits[i]) })
	}
	checking.Wait()
	var list pendingEditList
	for i, err := range checks {
		if err == nil && len(list.Rows) < overviewRows {
			list.Rows = append(list.Rows, edits[i])
		}
	}
	list.Partial = uncompared > 0 || len(list.Rows) < len(edits)
	return list, nil
}

// readPendingEdit makes the calls by which the user could find the changes of an edit, in order to check that the user
// may see them.
func (v *visit) readPendingEdit(d PendingEdit) error {
	if _, err := v.gateway.GetRestApi(v.ctx, &apigatewayv1.GetRestApiRequest{RestApiId: d.API}); err != nil {
		return err
	}
	if d.Stage == "" {
		_, err := v.gateway.GetStages(v.ctx, &apigatewayv1.GetStagesRequest{RestApiId: d.API})
		return err
	}
	if _, err := v.gateway.GetResources(v.ctx, &apigatewayv1.GetResourcesRequest{RestApiId: d.API, Limit: new(int32(1))}); err != nil {
		return err
	}
	_, err := v.gateway.GetExport(v.ctx, &apigatewayv1.GetExportRequest{RestApiId: d.API, StageName: d.Stage, ExportType: "oas30"})
	return err
}

// propagatingChanges holds the latest DNS changes that have not reached every name server and resolver.
type propagatingChanges struct {
	Rows []propagatingChange
	// More is the number of further such changes.
	More int
	// Unreached names the DNS servers whose progress is unknown.
	Unreached string
}

type propagatingChange struct {
	*adminv1.DnsChangeStatus
	// State describes the step that will finish last.
	State string
}

// Name returns the first DNS name that the change affects.
func (c propagatingChange) Name() string {
	if len(c.GetNames()) == 0 {
		return c.GetSubject()
	}
	return strings.TrimSuffix(c.GetNames()[0], ".")
}

func (v *visit) propagatingChanges() (propagatingChanges, error) {
	answer, err := v.admin.FollowDnsChanges(v.ctx, &adminv1.FollowDnsChangesRequest{})
	if err != nil {
		return propagatingChanges{}, err
	}
	slowest := map[string]progress.Step{}
	for _, s := range progress.Steps(answer) {
		if s.State == progress.Done {
			continue
		}
		// A step without an end never finishes by itself.
		other, ok := slowest[s.Change.GetId()]
		if !ok || !other.Until.IsZero() && (s.Until.IsZero() || s.Until.After(other.Until)) {
			slowest[s.Change.GetId()] = s
		}
	}
	var list propagatingChanges
	for _, change := range slices.Backward(answer.GetChanges()) {
		s, waiting := slowest[change.GetId()]
		switch {
		case !waiting && change.GetStatus() == "INSYNC":
		case len(list.Rows) == overviewRows:
			list.More++
		case !waiting:
			list.Rows = append(list.Rows, propagatingChange{change, strings.ToLower(change.GetStatus())})
		case s.UntilWall.IsZero():
			list.Rows = append(list.Rows, propagatingChange{change, s.Place + ": " + s.Words()})
		default:
			list.Rows = append(list.Rows, propagatingChange{change, "Everywhere in " + left(s.UntilWall)})
		}
	}
	if unreached := answer.GetUnreached(); len(unreached) > 0 {
		list.Unreached = progress.Names(slices.Sorted(maps.Keys(unreached)), 4)
	}
	return list, nil
}

// EdgesBehind returns the number of edges that do not serve the newest version.
func (p *overviewPage) EdgesBehind() int {
	if !p.Cluster.Loaded() {
		return 0
	}
	edges, _ := split(p.Cluster.Data.GetPlaces())
	return len(edges) - progress.Shows(edges, p.Cluster.Data.GetIndex())
}

// LacksLeader reports whether the status comes from a node without a leader, which cannot know what the edges serve.
func (p *overviewPage) LacksLeader() bool {
	return p.Cluster.Loaded() && p.Cluster.Data.GetPlacesUnknown()
}

// IsUnsettled reports whether changes are on their way to edges or DNS servers. `postern check` then gives no verdict.
func (p *overviewPage) IsUnsettled() bool {
	return p.EdgesBehind() > 0 || len(p.Propagating.Data.Rows) > 0 || p.Propagating.Data.Unreached != ""
}
