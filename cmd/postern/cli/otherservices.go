package cli

import (
	"log/slog"

	"github.com/posternhq/postern/controlplane/api/forward"
)

// OtherServicesFlags name the servers for the AWS services that Postern does not implement.
type OtherServicesFlags struct {
	OtherServices forward.Targets `name:"other-services" help:"Use another emulator, such as moto or LocalStack. missing=URL forwards the AWS services that Postern lacks, and lets stacks span both servers. SERVICE=URL forwards one service, identified by its signing name. A URL alone also forwards CloudFormation, Lambda and S3. Repeatable." placeholder:"[SERVICE=]URL"`
}

// WarnAboutStacks logs a warning if the flags send whole stacks to the other server.
func (f *OtherServicesFlags) WarnAboutStacks(g *Globals) {
	if warning := f.OtherServices.Warning(); warning != "" {
		g.Logger(slog.LevelWarn).Warn(warning)
	}
}
