package lambda

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func (s *server) PublishVersion(ctx context.Context, req *lambdav1.PublishVersionRequest) (*lambdav1.FunctionConfiguration, error) {
	return service.Change(ctx, s.cfg.Config, req, service.WithRecord(find, req.GetFunctionName(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*service.Decision[*lambdav1.FunctionConfiguration], error) {
		f := proto.CloneOf(r.GetFunction())
		if err := s.requireSettled(v, f); err != nil {
			return nil, err
		}
		cfg := f.GetConfiguration()
		if err := checkRevision(req.RevisionId, cfg.GetRevisionId()); err != nil {
			return nil, err
		}
		if req.GetCodeSha256() != "" && req.GetCodeSha256() != cfg.GetCodeSha256() {
			return nil, apierr.FailedPrecondition(invalid(
				"CodeSHA256 (%s) is different from current CodeSHA256 in $LATEST (%s). Please try again with the CodeSHA256 in $LATEST.",
				req.GetCodeSha256(), cfg.GetCodeSha256()))
		}
		last := v.Get(c.Key(statev1.Type_TYPE_FUNCTION_VERSION, execution.VersionID(cfg.GetFunctionName(), f.GetLastVersion())))
		if last != nil && f.GetPublishedRevision() == cfg.GetRevisionId() {
			// The function has not changed since its last version was published, so return that version
			// instead of publishing a new one.
			return s.answered(v, nil, c, last.GetFunction())
		}
		txn := service.ReplaceTxn(r, f)
		return s.answered(v, txn, c, s.publish(c, txn, f, req.GetDescription()))
	}))
}

// publish adds a snapshot of the function, as a new version, to a transaction that also writes the
// function.
func (s *server) publish(c service.Caller, txn *statev1.Txn, f *statev1.Function, description string) *statev1.Function {
	f.LastVersion++
	f.PublishedRevision = f.GetConfiguration().GetRevisionId()
	cfg := proto.CloneOf(f.GetConfiguration())
	cfg.Version = new(strconv.FormatInt(f.GetLastVersion(), 10))
	cfg.FunctionArn = new(arnOf(c, cfg.GetFunctionName(), cfg.GetVersion()))
	cfg.RevisionId = s.revision()
	if description != "" {
		cfg.Description = &description
	}
	version := &statev1.Function{
		Configuration: cfg,
		Code:          f.GetCode(),
		LayerCode:     f.GetLayerCode(),
		ImageUri:      f.GetImageUri(),
		Environment:   f.GetEnvironment(),
		ActiveAt:      f.GetActiveAt(),
		UpdatedAt:     f.GetUpdatedAt(),
	}
	txn.Puts = append(txn.Puts, &statev1.Record{
		Key:   c.Key(statev1.Type_TYPE_FUNCTION_VERSION, execution.VersionID(cfg.GetFunctionName(), f.GetLastVersion())).Proto(),
		Value: &statev1.Record_Function{Function: version},
	})
	return version
}

func (s *server) ListVersionsByFunction(
	ctx context.Context, req *lambdav1.ListVersionsByFunctionRequest,
) (*lambdav1.ListVersionsByFunctionResponse, error) {
	v, c, r, err := service.ReadRecord(ctx, s.cfg.Config, find, req.GetFunctionName())
	if err != nil {
		return nil, err
	}
	name := r.GetFunction().GetConfiguration().GetFunctionName()
	records := append([]*statev1.Record{r}, slices.Collect(v.List(statev1.Type_TYPE_FUNCTION_VERSION, c.Account, c.Region, name+":"))...)
	some, next := page(records, func(r *statev1.Record) string {
		// $LATEST parses as 0, so it sorts first.
		n, _ := strconv.ParseInt(r.GetFunction().GetConfiguration().GetVersion(), 10, 64)
		return execution.VersionID("", n)
	}, req.GetMarker(), req.MaxItems)
	all, err := s.list(c, some)
	if err == nil && len(all) > 0 && all[0].GetVersion() == latest {
		all[0].FunctionArn = new(arnOf(c, name, latest))
	}
	return &lambdav1.ListVersionsByFunctionResponse{Versions: all, NextMarker: next}, err
}

// aliasOf returns the alias with the given name, or nil.
func aliasOf(f *statev1.Function, name string) *lambdav1.AliasConfiguration {
	if i, found := findAlias(f, name); found {
		return f.GetAliases()[i]
	}
	return nil
}

func findAlias(f *statev1.Function, name string) (int, bool) {
	return slices.BinarySearchFunc(f.GetAliases(), name, func(a *lambdav1.AliasConfiguration, name string) int {
		return strings.Compare(a.GetName(), name)
	})
}

func (s *server) CreateAlias(ctx context.Context, req *lambdav1.CreateAliasRequest) (*lambdav1.AliasConfiguration, error) {
	return service.Change(ctx, s.cfg.Config, req, service.WithRecord(find, req.GetFunctionName(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*service.Decision[*lambdav1.AliasConfiguration], error) {
		f := proto.CloneOf(r.GetFunction())
		at, found := findAlias(f, req.GetName())
		_, err := strconv.Atoi(req.GetName())
		switch {
		case found:
			return nil, apierr.AlreadyExists(conflict("Alias already exists: %s", f.GetAliases()[at].GetAliasArn()))
		case err == nil || !nameOf().MatchString(req.GetName()):
			return nil, invalid("The name of an alias has up to 64 letters, digits, hyphens and underscores, and is not a number: %q",
				req.GetName())
		}
		a := &lambdav1.AliasConfiguration{
			Name:        req.Name,
			AliasArn:    new(arnOf(c, f.GetConfiguration().GetFunctionName(), req.GetName())),
			Description: new(""),
		}
		f.Aliases = slices.Insert(f.Aliases, at, a)
		return s.setAlias(v, c, r, f, a, req)
	}))
}

// aliasRequest is the common part of the requests that create and update an alias.
type aliasRequest interface {
	GetFunctionVersion() string
	GetDescription() string
	GetRoutingConfig() *lambdav1.AliasRoutingConfiguration
}

// setAlias applies the members of a request to an alias.
func (s *server) setAlias(
	v *state.View,
	c service.Caller,
	r *statev1.Record,
	f *statev1.Function,
	a *lambdav1.AliasConfiguration,
	from aliasRequest,
) (*service.Decision[*lambdav1.AliasConfiguration], error) {
	if version := from.GetFunctionVersion(); version != "" {
		if _, _, err := findVersion(v, c, f.GetConfiguration().GetFunctionName(), version); err != nil {
			return nil, err
		}
		a.FunctionVersion = &version
	}
	if from.GetDescription() != "" {
		a.Description = new(from.GetDescription())
	}
	var warnings []string
	if to := from.GetRoutingConfig(); len(to.GetAdditionalVersionWeights()) > 0 {
		a.RoutingConfig = to
		warnings = append(warnings, "RoutingConfig is recorded, but all calls go to FunctionVersion")
	} else if to != nil {
		a.RoutingConfig = nil
	}
	a.RevisionId = s.revision()
	return service.NewDecision(service.ReplaceTxn(r, f), a, warnings...), nil
}

func (s *server) UpdateAlias(ctx context.Context, req *lambdav1.UpdateAliasRequest) (*lambdav1.AliasConfiguration, error) {
	return service.Change(ctx, s.cfg.Config, req, service.WithRecord(find, req.GetFunctionName(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*service.Decision[*lambdav1.AliasConfiguration], error) {
		f := proto.CloneOf(r.GetFunction())
		a := aliasOf(f, req.GetName())
		if a == nil {
			return nil, noAlias(c, f, req.GetName())
		}
		if err := checkRevision(req.RevisionId, a.GetRevisionId()); err != nil {
			return nil, err
		}
		// Keep the old description only if the request omits the field. An empty string replaces it.
		a.Description = cmp.Or(req.Description, a.Description)
		return s.setAlias(v, c, r, f, a, req)
	}))
}

func noAlias(c service.Caller, f *statev1.Function, name string) error {
	return notFound("Alias not found: %s", arnOf(c, f.GetConfiguration().GetFunctionName(), name))
}

func (s *server) DeleteAlias(ctx context.Context, req *lambdav1.DeleteAliasRequest) (*lambdav1.Empty, error) {
	return service.Change(ctx, s.cfg.Config, req, func(v *state.View, c service.Caller) (*service.Decision[*lambdav1.Empty], error) {
		// As on AWS, deleting an alias that does not exist succeeds.
		r, err := find(v, c, req.GetFunctionName())
		if err != nil {
			return nil, err
		}
		f := proto.CloneOf(r.GetFunction())
		at, found := findAlias(f, req.GetName())
		if !found {
			return service.NewDecision(nil, &lambdav1.Empty{}), nil
		}
		f.Aliases = slices.Delete(f.Aliases, at, at+1)
		return service.NewDecision(service.ReplaceTxn(r, without(f, req.GetName())), &lambdav1.Empty{}), nil
	})
}

func (s *server) GetAlias(ctx context.Context, req *lambdav1.GetAliasRequest) (*lambdav1.AliasConfiguration, error) {
	_, c, r, err := service.ReadRecord(ctx, s.cfg.Config, find, req.GetFunctionName())
	if err != nil {
		return nil, err
	}
	if a := aliasOf(r.GetFunction(), req.GetName()); a != nil {
		return a, nil
	}
	return nil, noAlias(c, r.GetFunction(), req.GetName())
}

func (s *server) ListAliases(ctx context.Context, req *lambdav1.ListAliasesRequest) (*lambdav1.ListAliasesResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg.Config, find, req.GetFunctionName())
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(slices.Clone(r.GetFunction().GetAliases()), func(a *lambdav1.AliasConfiguration) bool {
		return req.FunctionVersion != nil && a.GetFunctionVersion() != req.GetFunctionVersion()
	})
	some, next := page(all, (*lambdav1.AliasConfiguration).GetName, req.GetMarker(), req.MaxItems)
	return &lambdav1.ListAliasesResponse{Aliases: some, NextMarker: next}, nil
}
