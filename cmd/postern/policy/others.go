package policy

import (
	"github.com/posternhq/postern/chaos/policybench"
	"github.com/posternhq/postern/cmd/postern/cli"
)

// otherPolicies names the policies that decide a request together with a resource policy.
type otherPolicies struct {
	EndpointPolicy string   `once:"" help:"Also evaluate this VPC endpoint policy for each request." placeholder:"FILE"`
	IdentityPolicy []string `sep:"none" help:"Also evaluate this identity policy for each request that has a principal. Repeatable." placeholder:"FILE"`
}

func (f otherPolicies) combines() bool { return f.EndpointPolicy != "" || len(f.IdentityPolicy) > 0 }

// loadOthers reads the policies. endpoint is nil if there is none.
func (f otherPolicies) loadOthers(in *inputs) (endpoint *policybench.Policy, identities []*policybench.Policy, err error) {
	if f.EndpointPolicy != "" {
		files, err := kindFlag{Kind: "endpoint"}.loadFiles(in, f.EndpointPolicy)
		if err != nil {
			return nil, nil, err
		}
		endpoint = files[0]
	}
	identities, err = kindFlag{Kind: "identity"}.loadFiles(in, f.IdentityPolicy...)
	return endpoint, identities, err
}

// checkMain returns an error if a policy cannot be combined with the others.
func (f otherPolicies) checkMain(name string, main *policybench.Policy, kind kindFlag) error {
	if f.combines() && (main.IsIdentity() || kind.Kind == "endpoint") {
		return cli.Usagef("%s: must be a resource policy, because it is combined with other policies", name)
	}
	return nil
}
