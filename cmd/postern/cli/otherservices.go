package cli

import "github.com/posternhq/postern/controlplane/api/forward"

// OtherServicesFlags name the servers of what Postern does not serve.
type OtherServicesFlags struct {
	OtherServices forward.Targets `name:"other-services" help:"Pass requests for services of AWS that Postern does not serve on to this server, such as LocalStack or moto. SERVICE=URL is for one service, by the name with which its requests are signed. Repeatable." placeholder:"[SERVICE=]URL"`
}
