package lambda

import (
	"cmp"
	"context"
	"encoding/json"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// settings is the common part of the requests that create and configure a function.
type settings interface {
	proto.Message
	GetEnvironment() *lambdav1.Environment
	GetVpcConfig() *lambdav1.VpcConfig
	GetDeadLetterConfig() *lambdav1.DeadLetterConfig
	GetImageConfig() *lambdav1.ImageConfig
	GetSnapStart() *lambdav1.SnapStart
	GetLoggingConfig() *lambdav1.LoggingConfig
}

const (
	maxTimeout = 900
	minMemory  = 128
)

// configure copies the fields that a request sets into a function's configuration. It returns warnings for
// fields that Postern stores but ignores, if a function may depend on them.
func (s *server) configure(
	v *state.View,
	c service.Caller,
	f *statev1.Function,
	from settings,
	layers []string,
	mounts []*lambdav1.FileSystemConfig,
) (warnings []string, err error) {
	to := f.GetConfiguration()
	in, out := from.ProtoReflect(), to.ProtoReflect()
	for _, name := range []string{
		"role", "handler", "description", "timeout", "memory_size", "runtime", "dead_letter_config", "kms_key_arn", "tracing_config",
		"ephemeral_storage", "vpc_config",
	} {
		given := in.Descriptor().Fields().ByName(protoreflect.Name(name))
		if in.Has(given) {
			out.Set(out.Descriptor().Fields().ByName(protoreflect.Name(name)), in.Get(given))
		}
	}
	// A request removes a setting by giving it an empty value, so turn empty values into unset fields.
	if len(to.GetVpcConfig().GetSubnetIds()) == 0 {
		to.VpcConfig = nil
	}
	if to.GetKmsKeyArn() == "" {
		to.KmsKeyArn = nil
	}
	if to.GetDeadLetterConfig().GetTargetArn() == "" {
		to.DeadLetterConfig = nil
	}
	switch {
	case to.GetTimeout() < 1 || to.GetTimeout() > maxTimeout:
		return nil, invalid("Timeout %d: must be from 1 to %d seconds", to.GetTimeout(), maxTimeout)
	case to.GetMemorySize() < minMemory:
		return nil, invalid("'MemorySize' value failed to satisfy constraint: Member must have value greater than or equal to %d", minMemory)
	}
	if env := from.GetEnvironment(); env != nil {
		f.Environment = nil
		if len(env.GetVariables()) > 0 {
			text, err := json.Marshal(env.GetVariables())
			if err != nil {
				return nil, err
			}
			f.Environment = identity.Environment.Seal(s.cfg.Keyring, c.Account, c.Region, to.GetFunctionName(), string(text))
		}
	}
	if from.GetImageConfig() != nil {
		to.ImageConfigResponse = &lambdav1.ImageConfigResponse{ImageConfig: from.GetImageConfig()}
	}
	if snap := from.GetSnapStart(); snap != nil {
		to.SnapStart = &lambdav1.SnapStart{ApplyOn: snap.ApplyOn, OptimizationStatus: new("Off")}
	}
	if l := from.GetLoggingConfig(); l != nil {
		to.LoggingConfig = proto.CloneOf(l)
		to.LoggingConfig.LogFormat = cmp.Or(l.LogFormat, new("Text"))
		to.LoggingConfig.LogGroup = cmp.Or(l.LogGroup, new("/aws/lambda/"+to.GetFunctionName()))
		if l.GetLogFormat() == "JSON" {
			warnings = append(warnings, "The log format JSON and its levels are recorded, but the log has all lines as the function prints them")
		}
	}
	if len(from.GetVpcConfig().GetSubnetIds()) > 0 {
		subnet := from.GetVpcConfig().GetSubnetIds()[0]
		vpc, found := "", false
		for r := range v.List(statev1.Type_TYPE_SUBNET, c.Account, c.Region, "") {
			if r.GetSubnet().GetSubnetId() == subnet {
				vpc, found = r.GetSubnet().GetVpcId(), true
			}
		}
		if !found {
			return nil, invalid("Error occurred while DescribeSubnets. EC2 Error Code: InvalidSubnetID.NotFound. EC2 Error Message: The subnet ID '%s' does not exist", subnet)
		}
		to.VpcConfig = proto.CloneOf(from.GetVpcConfig())
		to.VpcConfig.VpcId = &vpc
		warnings = append(warnings, "VpcConfig is recorded, but the function calls others from the machine on which it runs, not from the VPC")
	}
	if from.GetDeadLetterConfig().GetTargetArn() != "" {
		warnings = append(warnings, "DeadLetterConfig is recorded, but failed events go nowhere")
	}
	if len(mounts) > 0 {
		to.FileSystemConfigs = mounts
		warnings = append(warnings, "FileSystemConfigs are recorded, but nothing is mounted")
	}
	for _, arn := range layers {
		if isForeign(c, arn) {
			to.Layers = append(to.Layers, &lambdav1.Layer{Arn: &arn})
			warnings = append(warnings, "The layer "+arn+" of another account is recorded, but the function runs without it: publish its content as a layer here if the function needs it")
			continue
		}
		layer, err := findLayer(v, c, arn)
		if err != nil {
			return nil, invalid("Layer version %s does not exist.", arn)
		}
		to.Layers = append(to.Layers, &lambdav1.Layer{Arn: &arn, CodeSize: layer.GetContent().CodeSize})
	}
	return warnings, nil
}

// shown returns the configuration of a function, including its environment variables.
func (s *server) shown(c service.Caller, f *statev1.Function) (*lambdav1.FunctionConfiguration, error) {
	cfg := proto.CloneOf(f.GetConfiguration())
	if f.GetEnvironment() == nil {
		return cfg, nil
	}
	cfg.Environment = &lambdav1.Environment{}
	text, err := identity.Environment.Open(s.cfg.Keyring, c.Account, c.Region, cfg.GetFunctionName(), f.GetEnvironment())
	if err == nil {
		err = json.Unmarshal([]byte(text), &cfg.Environment.Variables)
	}
	if err != nil {
		return nil, apierr.Internal("variables of function %s: %v", cfg.GetFunctionName(), err)
	}
	return cfg, nil
}

// answered returns the result of a write operation whose response is the function's configuration.
func (s *server) answered(
	txn *statev1.Txn, c service.Caller, f *statev1.Function, warnings ...string,
) (*service.Decision[*lambdav1.FunctionConfiguration], error) {
	cfg, err := s.shown(c, f)
	return service.Decided(txn, cfg, warnings...), err
}

func (s *server) UpdateFunctionConfiguration(
	ctx context.Context, req *lambdav1.UpdateFunctionConfigurationRequest,
) (*lambdav1.FunctionConfiguration, error) {
	return service.Change(ctx, s.cfg.Config, req, service.On(find, req.GetFunctionName(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*service.Decision[*lambdav1.FunctionConfiguration], error) {
		f := proto.CloneOf(r.GetFunction())
		if err := checkRevision(req.RevisionId, f.GetConfiguration().GetRevisionId()); err != nil {
			return nil, err
		}
		if req.Layers != nil {
			f.Configuration.Layers = nil
		}
		if req.FileSystemConfigs != nil {
			f.Configuration.FileSystemConfigs = nil
		}
		warnings, err := s.configure(v, c, f, req, req.GetLayers().GetValues(), req.GetFileSystemConfigs().GetValues())
		if err != nil {
			return nil, err
		}
		s.changed(f)
		return s.answered(service.Replaced(r, f), c, f, warnings...)
	}))
}
