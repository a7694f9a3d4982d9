package apigateway

import (
	"context"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	maxStages    = 10
	maxVariables = 100
)

var cacheSizes = []string{"0.5", "1.6", "6.1", "13.5", "28.4", "58.2", "118", "237"}

// These patterns take milliseconds to compile because of their large repetition counts. They are compiled
// on first use, so that they do not slow the start of every postern command.
var (
	stageName     = pattern.Lazy(`^[a-zA-Z0-9_-]{1,128}$`)
	variableName  = pattern.Lazy(`^[A-Za-z0-9_]{1,64}$`)
	variableValue = pattern.Lazy(`^[A-Za-z0-9\-._~:/?#&=, ]{1,512}$`)
)

var stages = collection[*apigatewayv1.Stage]{
	statev1.Type_TYPE_STAGE, (*statev1.Record).GetStage, (*apigatewayv1.Stage).GetStageName, byCreation,
}

func errNoStage() error { return apierr.NotFound("Invalid stage identifier specified") }

// inStage returns the body of a write operation on a stage. The returned function looks up the stage in the
// request before it runs the operation.
func inStage[A proto.Message](req interface {
	GetRestApiId() string
	GetStageName() string
}, decide func(*restAPI, *statev1.Record) (*service.Decision[A], error)) service.Decide[A] {
	return inside(statev1.Type_TYPE_STAGE, req.GetRestApiId(), req.GetStageName(), errNoStage(), decide)
}

func (s *server) CreateStage(ctx context.Context, req *apigatewayv1.CreateStageRequest) (*apigatewayv1.Stage, error) {
	if err := checkTags(req.GetTags().GetEntries()); err != nil {
		return nil, err
	}
	return service.Create(ctx, s.cfg, req, inAPI(req.GetRestApiId(), nil, func(a *restAPI) (*service.Decision[*apigatewayv1.Stage], error) {
		if a.child(statev1.Type_TYPE_STAGE, req.GetStageName()) != nil {
			return nil, apierr.AlreadyExists(apierr.Conflict("Stage already exists"))
		}
		if a.child(statev1.Type_TYPE_DEPLOYMENT, req.GetDeploymentId()) == nil {
			return nil, errUnknownDeployment()
		}
		if c := req.CanarySettings; c != nil && c.DeploymentId != nil && a.child(statev1.Type_TYPE_DEPLOYMENT, c.GetDeploymentId()) == nil {
			return nil, errUnknownDeployment()
		}
		made, err := s.newStage(a, req)
		if err != nil {
			return nil, err
		}
		if err := checkDocumentationVersion(a, nil, made); err != nil {
			return nil, err
		}
		return decided(a.change(stages.record(a.who, a.GetId(), made)), made, deploymentGaps(servedSince(a, nil, made)...)...), nil
	}))
}

func errUnknownDeployment() error { return apierr.BadRequest("Deployment id does not exist") }

// newStage returns a new stage for a deployment.
func (s *server) newStage(a *restAPI, req *apigatewayv1.CreateStageRequest) (*apigatewayv1.Stage, error) {
	if strings.TrimSpace(req.GetStageName()) == "" {
		return nil, apierr.BadRequest("Stage name must be non-empty")
	}
	if !stageName().MatchString(req.GetStageName()) {
		return nil, apierr.BadRequest("Stage name only allows a-zA-Z0-9_")
	}
	if len(a.children(statev1.Type_TYPE_STAGE)) >= maxStages {
		return nil, apierr.Limit(
			"Maximum number of Stages for this API has been reached.  Please contact AWS if you need additional Stages.")
	}
	now := epoch(s.cfg.Now())
	stage := &apigatewayv1.Stage{
		DeploymentId:         req.DeploymentId,
		StageName:            req.StageName,
		Description:          given(req.Description),
		Variables:            proto.CloneOf(req.Variables),
		MethodSettings:       &apigatewayv1.MethodSettings{},
		DocumentationVersion: given(req.DocumentationVersion),
		TracingEnabled:       new(req.GetTracingEnabled()),
		CreatedDate:          now,
		LastUpdatedDate:      now,
	}
	stage.Tags = givenTags(req.Tags)
	setCache(stage, req.GetCacheClusterEnabled(), req.GetCacheClusterSize())
	if c := req.CanarySettings; c != nil {
		stage.CanarySettings = newCanary(stage)
		if c.DeploymentId != nil {
			stage.CanarySettings.DeploymentId = c.DeploymentId
		}
		stage.CanarySettings.PercentTraffic = new(c.GetPercentTraffic())
		stage.CanarySettings.UseStageCache = new(c.GetUseStageCache())
		if len(c.GetStageVariableOverrides().GetEntries()) > 0 {
			stage.CanarySettings.StageVariableOverrides = proto.CloneOf(c.StageVariableOverrides)
		}
	}
	return stage, checkStage(stage)
}

// newCanary returns the default canary settings of a stage.
func newCanary(stage *apigatewayv1.Stage) *apigatewayv1.CanarySettings {
	return &apigatewayv1.CanarySettings{
		PercentTraffic: new(0.0),
		DeploymentId:   stage.DeploymentId,
		UseStageCache:  new(false),
	}
}

// setCache enables or disables the stage's cache cluster. The new status applies at once.
func setCache(stage *apigatewayv1.Stage, enabled bool, size string) {
	stage.CacheClusterEnabled = new(enabled)
	stage.CacheClusterStatus = new("NOT_AVAILABLE")
	if size != "" {
		stage.CacheClusterSize = new(size)
	}
	if enabled {
		stage.CacheClusterStatus = new("AVAILABLE")
		if stage.CacheClusterSize == nil {
			stage.CacheClusterSize = new(cacheSizes[0])
		}
	}
}

// checkStage validates a complete stage before it is stored.
func checkStage(stage *apigatewayv1.Stage) error {
	if size := stage.CacheClusterSize; size != nil && !slices.Contains(cacheSizes, *size) {
		return apierr.BadRequest("Invalid cache cluster size specified. Valid options are %s", strings.Join(cacheSizes, ","))
	}
	if err := checkVariables(stage.GetVariables().GetEntries()); err != nil {
		return err
	}
	if c := stage.CanarySettings; c != nil {
		if err := checkPercent(c.GetPercentTraffic()); err != nil {
			return err
		}
		return checkVariables(c.GetStageVariableOverrides().GetEntries())
	}
	return nil
}

func checkPercent(percent float64) error {
	if !(percent >= 0 && percent <= 100) {
		return apierr.BadRequest("Invalid traffic settings for stage canary. Must be between 0 and 100")
	}
	return nil
}

func checkVariables(variables map[string]string) error {
	if len(variables) > maxVariables {
		return apierr.BadRequest("Maximum number of stage variables is %d", maxVariables)
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if !variableName().MatchString(name) {
			return apierr.BadRequest(
				"Invalid stage variable name: %s. Please use names with alphanumeric characters and the symbol '_', at most 64 characters.",
				name)
		}
		if !variableValue().MatchString(variables[name]) {
			return apierr.BadRequest(
				"Invalid stage variable value of key %s.  Please use values with alphanumeric characters and the symbols "+
					"' ', -', '.', '_', ':', '/', '?', '&', '=', and ','.", name)
		}
	}
	return nil
}

func (s *server) GetStage(ctx context.Context, req *apigatewayv1.GetStageRequest) (*apigatewayv1.Stage, error) {
	return stages.get(ctx, s, req.GetRestApiId(), req.GetStageName(), errNoStage())
}

func (s *server) GetStages(ctx context.Context, req *apigatewayv1.GetStagesRequest) (*apigatewayv1.GetStagesResponse, error) {
	a, err := s.readAPI(ctx, req.GetRestApiId(), nil)
	if err != nil {
		return nil, err
	}
	out := &apigatewayv1.GetStagesResponse{}
	for _, r := range a.children(statev1.Type_TYPE_STAGE) {
		if req.GetDeploymentId() == "" || r.GetStage().GetDeploymentId() == req.GetDeploymentId() {
			out.Item = append(out.Item, r.GetStage())
		}
	}
	return out, nil
}

func (s *server) DeleteStage(ctx context.Context, req *apigatewayv1.DeleteStageRequest) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inStage(req, func(
		a *restAPI, r *statev1.Record,
	) (*service.Decision[*apigatewayv1.Empty], error) {
		if err := a.checkNoRules("Deleting stage "+req.GetStageName(), req.GetStageName()); err != nil {
			return nil, err
		}
		if names := a.domains(req.GetStageName()); len(names) > 0 {
			return nil, apierr.FailedPrecondition(apierr.BadRequest(
				"Deleting stage %s failed. Please remove all base path mappings related to the stage in your domains: %s",
				req.GetStageName(), strings.Join(names, ", ")))
		}
		txn := a.remove(r)
		a.closeStages(txn, req.GetStageName())
		return service.NewDecision(txn, &apigatewayv1.Empty{}), nil
	}))
}

// FlushStageCache empties the stage's cache on all edges. The flush reaches them like any other change to
// the stage.
func (s *server) FlushStageCache(ctx context.Context, req *apigatewayv1.FlushStageCacheRequest) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inStage(req, func(
		a *restAPI, r *statev1.Record,
	) (*service.Decision[*apigatewayv1.Empty], error) {
		stage := proto.CloneOf(r.GetStage())
		stage.CacheFlushes++
		return service.NewDecision(a.change(stages.record(a.who, a.GetId(), stage)), &apigatewayv1.Empty{}), nil
	}))
}

func (s *server) UpdateStage(ctx context.Context, req *apigatewayv1.UpdateStageRequest) (*apigatewayv1.Stage, error) {
	return service.Change(ctx, s.cfg, req, inStage(req, func(
		a *restAPI, r *statev1.Record,
	) (*service.Decision[*apigatewayv1.Stage], error) {
		before := r.GetStage()
		deploymentExists := func(id string) bool { return a.child(statev1.Type_TYPE_DEPLOYMENT, id) != nil }
		after, err := stagePatch(deploymentExists).apply(before, req.GetPatchOperations())
		if err != nil {
			return nil, err
		}
		if err := checkStage(after); err != nil {
			return nil, err
		}
		if err := checkAccessLog(before.GetAccessLogSettings(), after.GetAccessLogSettings()); err != nil {
			return nil, err
		}
		if err := checkLogging(a, before, after); err != nil && !s.cfg.UsesStandIns(a.view) {
			return nil, err
		}
		after.LastUpdatedDate = epoch(s.cfg.Now())
		if err := checkDocumentationVersion(a, before, after); err != nil {
			return nil, err
		}
		txn := a.change(stages.record(a.who, a.GetId(), after))
		if err := useCertificate(a, txn, before, after); err != nil {
			return nil, err
		}
		return decided(txn, after, deploymentGaps(servedSince(a, before, after)...)...), nil
	}))
}

// maxLogFormat is the maximum length of an access log format. AWS counts it in UTF-16 code units.
const maxLogFormat = 3000

// checkAccessLog validates the access log settings that changed. Unchanged settings are accepted even if
// they are invalid.
func checkAccessLog(before, after *apigatewayv1.AccessLogSettings) error {
	if destination := after.GetDestinationArn(); destination != "" && destination != before.GetDestinationArn() {
		if err := checkLogDestination(destination); err != nil {
			return err
		}
	}
	format := after.GetFormat()
	if format == "" || format == before.GetFormat() {
		return nil
	}
	switch {
	case len(utf16.Encode([]rune(format))) > maxLogFormat:
		return apierr.BadRequest("Access log format must be less than or equal to %d characters", maxLogFormat)
	case strings.ContainsAny(strings.TrimRight(format, "\r\n"), "\r\n"):
		return apierr.BadRequest(
			"Access Log format must be single line, new line character is allowed only at end of the format: '%s'",
			format)
	case !strings.Contains(format, "$context.requestId") && !strings.Contains(format, "$context.extendedRequestId"):
		return apierr.BadRequest("Access Log format must include either $context.requestId or $context.extendedRequestId : '%s'", format)
	}
	return nil
}

// checkLogging rejects enabling CloudWatch logs if the account has no role for writing them. Logs that are
// already enabled on the stage are accepted.
func checkLogging(a *restAPI, before, after *apigatewayv1.Stage) error {
	if account, _ := accountOf(a.view, a.who); account.GetCloudwatchRoleArn() != "" {
		return nil
	}
	had := logsOf(before)
	for _, log := range logsOf(after) {
		if !slices.Contains(had, log) {
			return apierr.FailedPrecondition(apierr.BadRequest(
				"CloudWatch Logs role ARN must be set in account settings to enable logging"))
		}
	}
	return nil
}

// LacksLoggingRole reports whether a stage writes logs although its account has no role for that.
func LacksLoggingRole(v *state.View, stage *statev1.Record) bool {
	account, _ := accountOf(v, service.Caller{Account: stage.GetKey().GetAccount(), Region: stage.GetKey().GetRegion()})
	return account.GetCloudwatchRoleArn() == "" && len(logsOf(stage.GetStage())) > 0
}

// logsOf lists the logs that a stage writes to CloudWatch. The list contains "access" if access logs are
// on, and the key of each method that has execution logs on.
func logsOf(s *apigatewayv1.Stage) []string {
	var out []string
	// Access logs that go to Firehose do not need the account's CloudWatch role, so they do not count.
	if to := s.GetAccessLogSettings().GetDestinationArn(); to != "" && !strings.Contains(to, ":firehose:") {
		out = append(out, "access")
	}
	for method, m := range s.GetMethodSettings().GetEntries() {
		if logs(m) || m.GetDataTraceEnabled() {
			out = append(out, method)
		}
	}
	return out
}
