package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/partition"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// stagePage is the data for the page of one stage.
type stagePage struct {
	*apigatewayv1.Stage
	API       ref
	Stack     *ref
	Path      string
	InvokeURL string
	Active    ref
	// Settings holds the values that the page lists and that Edit changes.
	Settings  []field
	Variables entryTable
	// Compared is false if the user may not compare the stage with the saved API.
	Compared bool
	// Undeployed lists the changes to the saved API that the stage does not serve, except for the policy.
	Undeployed    []string
	PolicyDiffers bool
	Edges         edgeSurvey
	Canary        *canaryPanel
	Deployments   list
	Log           stageLog

	Edit, Deploy, Activate, Delete form
}

var stageVariables = entryKind{
	Title: "Stage variables", Noun: "variable", path: "/variables", addOp: "replace",
	Key:   field{Label: "Name"},
	Value: field{Label: "Value", Required: true},
}

// stageRefresh is the interval at which the page of a stage reloads its log and its counts, in seconds.
const stageRefresh = 5

// stage shows one stage.
func (v *visit) stage() error {
	id := v.r.PathValue("api")
	name := v.r.PathValue("stage")
	stage, err := v.gateway.GetStage(v.ctx, &apigatewayv1.GetStageRequest{RestApiId: id, StageName: name})
	if err != nil {
		return err
	}
	api, err := v.gateway.GetRestApi(v.ctx, &apigatewayv1.GetRestApiRequest{RestApiId: id})
	if err = v.without(err); err != nil {
		return err
	}
	page := stagePage{
		Stage:     stage,
		API:       apiRef(id, api.GetName()),
		Stack:     v.stackOf(id),
		Path:      stageRef(id, name).URL,
		InvokeURL: "https://" + id + "." + partition.APIDomain(v.User.Region) + "/" + name,
		Log:       v.stageLog(id, stage),
		Edges:     v.surveyEdges(),
	}
	if api != nil {
		served, err := v.served(id, name)
		if err != nil {
			return err
		}
		if served != nil {
			page.Compared = true
			page.Undeployed = served.undeployed
			page.PolicyDiffers = served.policy != readable(api.GetPolicy())
		}
	}
	deployments, err := v.deploymentsOf(id)
	if err != nil {
		return err
	}
	page.Active = deploymentRef(deployments, stage.GetDeploymentId())
	page.Deployments = v.deploymentList(deployments, stage)
	page.Canary = v.canaryOf(id, stage, deployments)
	page.forms(v.User, deployments)
	return v.show("stage", frame{
		Title:    name,
		Subtitle: "Stage",
		Crumbs:   apiCrumbs(page.API),
		Actions: []ref{
			{Label: "Call this stage", URL: page.API.URL + "?stage=" + name + "#call"},
			{Label: "Export", URL: "#export"},
		},
		Live:  "rest-api resource authorizer model request-validator gateway-response stage deployment",
		Every: stageRefresh,
		Data:  page,
	})
}

// HasOwnCanary reports whether some requests go to another deployment than the one that the page compares.
func (p stagePage) HasOwnCanary() bool { return hasOwnCanary(p.Stage) }

// servedState is the result of comparing a stage with the saved API.
type servedState struct {
	// policy is the resource policy that the stage serves.
	policy string
	// undeployed lists the other changes that the stage does not serve yet.
	undeployed []string
}

// served compares a stage with the saved API, which the user must have read already. It returns nil if the
// user may not export the stage.
func (v *visit) served(api, stage string) (*servedState, error) {
	// The export also checks that the user may read the stage. Undeployed checks no permissions.
	policy, err := v.livePolicy(api, stage)
	if err != nil {
		return nil, v.without(err)
	}
	undeployed, err := v.cfg.Undeployed(v.ctx, v.User.Account, v.User.Region, api, stage)
	if err != nil {
		return nil, err
	}
	return &servedState{policy, undeployed}, nil
}

// deploymentsOf returns the deployments of an API, newest first.
func (v *visit) deploymentsOf(api string) ([]*apigatewayv1.Deployment, error) {
	all, err := pages(func(position *string) ([]*apigatewayv1.Deployment, string, error) {
		answer, err := v.gateway.GetDeployments(v.ctx, &apigatewayv1.GetDeploymentsRequest{
			RestApiId: api,
			Limit:     mostListed,
			Position:  position,
		})
		return answer.GetItem(), answer.GetPosition(), err
	})
	// The service lists deployments in the order of their creation.
	slices.Reverse(all)
	return all, v.without(err)
}

// deploymentRef names a deployment by its description.
func deploymentRef(all []*apigatewayv1.Deployment, id string) ref {
	for _, d := range all {
		if d.GetId() == id {
			return ref{Label: d.GetDescription(), ID: id}
		}
	}
	return ref{ID: id}
}

func deployedAt(d *apigatewayv1.Deployment) string {
	return time.Unix(int64(d.GetCreatedDate()), 0).UTC().Format(time.DateTime) + " UTC"
}

func (v *visit) deploymentList(all []*apigatewayv1.Deployment, stage *apigatewayv1.Stage) list {
	var rows [][]cell
	for _, d := range all {
		var status cell
		switch d.GetId() {
		case stage.GetDeploymentId():
			status = cell{Text: "Active", Class: "tag good"}
		case stage.GetCanarySettings().GetDeploymentId():
			status = cell{Text: "Canary", Class: "tag warn"}
		}
		rows = append(rows, []cell{{Ref: ref{Label: d.GetDescription(), ID: d.GetId()}}, {Text: deployedAt(d)}, status})
	}
	return v.newList("history", []string{"Deployment", "Created", "Status"}, rows, "There are no deployments that you may list.")
}

// maxActivatable limits the deployments that the page offers for a rollback.
const maxActivatable = 100

func (p *stagePage) forms(as user, deployments []*apigatewayv1.Deployment) {
	key := []field{hidden("rest_api_id", p.API.ID), hidden("stage_name", p.GetStageName())}
	e := editor{as: as, object: "stage", name: "the stage " + p.GetStageName(), key: key, next: p.Path}
	p.Settings = []field{
		choice("/*/*/logging/loglevel", "Execution log",
			option{Value: "OFF", Label: "Off"},
			option{Value: "ERROR", Label: "Errors only"},
			option{Value: "INFO", Label: "Errors and info"},
		).showing(cmp.Or(p.GetMethodSettings().GetEntries()["*/*"].GetLoggingLevel(), "OFF")),
	}
	p.Settings[0].Hint = "As on AWS, the account needs a role for CloudWatch Logs first. `postern logs --help` shows how to set one."
	p.Edit = e.replace("Save log level", p.Settings...)
	p.Variables = e.table(stageVariables, p.GetVariables().GetEntries())
	p.Delete = e.form("delete", "Delete stage")
	p.Delete.Next = p.API.URL + "#stages"
	p.Deploy = form{
		As:         as,
		Operations: []string{"apigateway create-deployment"},
		Fields:     slices.Concat(key, []field{{Name: "description", Label: "Deployment description"}}),
		Submit:     "Deploy",
		Next:       p.Path,
	}
	active := choice("/deploymentId", "Deployment")
	for _, d := range deployments[:min(len(deployments), maxActivatable)] {
		label := strings.TrimSuffix(deployedAt(d)+" · "+d.GetId()+" · "+d.GetDescription(), " · ")
		active.Options = append(active.Options, option{Value: d.GetId(), Label: label})
	}
	p.Activate = e.replace("Change active deployment", active.showing(p.GetDeploymentId()))
}
