package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/posternhq/postern/dnsprop/profilefile"
	"github.com/posternhq/postern/internal/aws/organization"
	"github.com/posternhq/postern/internal/file/textfile"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Settings contains the cluster-wide settings, which are stored as one record in the state. Settings that
// are given at startup are committed to that record.
type Settings struct {
	Strict            *bool    `negatable:"" help:"Refuse what AWS refuses, such as the call of a function without an invoke permission. A new cluster is strict; with --no-strict, it only warns. 'postern warnings' names the known gaps that remain."`
	DNSProfile        *string  `name:"dns-profile" help:"How fast changes of DNS names propagate: instant, fast, aws or hostile. A new cluster starts with fast under dev, and with instant under server." placeholder:"NAME"`
	DNSProfileFile    string   `name:"dns-profile-file" help:"YAML file with a custom profile, instead of --dns-profile." placeholder:"FILE" type:"path"`
	DNSSpeed          *float64 `name:"dns-speed" help:"Speed of the DNS clock: 60 runs a minute in a second, 0 freezes the clock. A new cluster starts with 1." placeholder:"N"`
	DNSSeed           *uint64  `name:"dns-seed" help:"Seed of the propagation delays. A new cluster starts with 0." placeholder:"N"`
	UnknownEndpoints  *string  `name:"unknown-endpoints" help:"Whether APIs can be associated with endpoint ids that do not exist: refuse (default) or allow." placeholder:"refuse|allow"`
	TLSMax            *string  `name:"tls-max" help:"Highest TLS version of the edges: 1.2 (default) or 1.3." placeholder:"1.2|1.3"`
	DenyDetail        *string  `name:"deny-detail" help:"Error message of denied calls: detailed (default) names the kind of policy that denied, classic does not." placeholder:"detailed|classic"`
	SourceIPOnPrivate *string  `name:"source-ip-on-private" help:"Condition key aws:SourceIp in calls of private APIs: absent (default), or the address of the endpoint's network interface (eni) or of the client." placeholder:"absent|eni|client"`
	AccountLimit      *string  `name:"account-limit" help:"Request limit of an account's APIs per region, as requests per second and burst. AWS uses 10000:5000. The default is none." placeholder:"RATE:BURST|none"`
	PrivateDomains    *string  `name:"private-domain-names" help:"Whether private APIs can have custom domain names: on (default), or off as on AWS before November 2024." placeholder:"on|off"`
	ResourcesPerAPI   *uint32  `name:"resources-per-api" help:"How many resources an API can have, up to 3000. Default 300, as on AWS, which raises it on request." placeholder:"N"`
	SkipUnknown       *bool    `name:"skip-unknown" negatable:"" help:"Let CloudFormation stacks skip the AWS resource types that Postern does not implement, instead of rejecting them."`
	Organization      []string `sep:"none" help:"Put an account into an organization, for aws:PrincipalOrgID and for resource shares. ACCOUNT is an account id, or * for all other accounts. PATH is an organization id such as o-a1b2c3d4e5, a path such as o-a1b2c3d4e5/r-ab12/ou-ab12-11111111, or none to remove the entry. Repeatable." placeholder:"ACCOUNT=PATH"`
	Function          []string `sep:"none" help:"Register where a function is invoked. FUNCTION is a name, an ARN or a pattern with * and ?. URL is the base URL of a server with Lambda's Invoke API. Repeatable. See also postern function." placeholder:"FUNCTION=URL"`
	LoadBalancer      []string `sep:"none" help:"Register the addresses of a VPC link's network load balancer. BALANCER is a name, an ARN or a pattern with * and ?. ADDRESS is a comma-separated list of HOST:PORT. Repeatable. See also postern api balancer." placeholder:"BALANCER=ADDRESS"`
	Issuer            []string `sep:"none" help:"Register the token issuer of a user pool. POOL is an id, an ARN, a pattern with * and ?, or the issuer URL in a JWT authorizer. URL is that of an OpenID Connect issuer, optionally followed by a space and the URL of its keys. Repeatable. See also postern issuer." placeholder:"POOL=URL"`
}

func (f *Settings) Record() (*adminv1.Settings, error) {
	s := &adminv1.Settings{
		DnsProfile: f.DNSProfile, DnsSpeed: f.DNSSpeed, DnsSeed: f.DNSSeed, UnknownEndpoints: f.UnknownEndpoints,
		TlsMax: f.TLSMax, DenyDetail: f.DenyDetail, SourceIpOnPrivate: f.SourceIPOnPrivate, AccountLimit: f.AccountLimit,
		PrivateDomainNames: f.PrivateDomains, ResourcesPerApi: f.ResourcesPerAPI, SkipUnknown: f.SkipUnknown,
		Strict: f.Strict,
	}
	var err error
	if s.Functions, err = entries("--function", "FUNCTION=URL, such as orders=http://127.0.0.1:3001", f.Function); err != nil {
		return nil, err
	}
	if s.Issuers, err = entries(
		"--issuer", "POOL=URL, such as us-west-2_pets=https://keycloak.example.com/realms/pets", f.Issuer,
	); err != nil {
		return nil, err
	}
	if s.LoadBalancers, err = entries("--load-balancer", "BALANCER=ADDRESS, such as orders=127.0.0.1:8080", f.LoadBalancer); err != nil {
		return nil, err
	}
	if s.Organizations, err = entries("--organization", "ACCOUNT=PATH, such as 123456789012=o-a1b2c3d4e5", f.Organization); err != nil {
		return nil, err
	}
	for account, path := range s.Organizations {
		if path == "none" {
			s.Organizations[account] = ""
		} else if _, err := organization.Parse(account, path); err != nil {
			return nil, Usagef("--organization: %w", err)
		}
	}
	if f.DNSProfileFile == "" {
		return s, nil
	}
	if f.DNSProfile != nil {
		return nil, Usagef("--dns-profile and --dns-profile-file can't be used together")
	}
	text, err := textfile.Read(f.DNSProfileFile)
	if err != nil {
		return nil, fmt.Errorf("read DNS profile: %w", err)
	}
	name, content, err := profilefile.Parse(text, os.DirFS(filepath.Dir(f.DNSProfileFile)))
	if err != nil {
		return nil, Usagef("%s:%w", f.DNSProfileFile, err)
	}
	s.DnsProfile, s.CustomDnsProfile = &name, content
	return s, nil
}

// entries reads the values of a flag of the form NAME=VALUE.
func entries(flag, form string, given []string) (map[string]string, error) {
	var out map[string]string
	for _, one := range given {
		name, to, _ := strings.Cut(one, "=")
		if name == "" || to == "" {
			return nil, Usagef("%s %q: expected %s", flag, one, form)
		}
		if out == nil {
			out = map[string]string{}
		}
		out[name] = to
	}
	return out, nil
}
