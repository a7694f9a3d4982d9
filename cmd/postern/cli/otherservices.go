package cli

import "github.com/posternhq/postern/controlplane/api/forward"

// OtherServicesFlags name the servers for the AWS services that Postern does not implement.
type OtherServicesFlags struct {
	OtherServices forward.Targets `name:"other-services" help:"Forward requests for AWS services that Postern does not implement to this server, such as LocalStack or moto. SERVICE=URL forwards one service, identified by its signing name. Repeatable." placeholder:"[SERVICE=]URL"`
}
