package main

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
)

// facts holds the values of one request in a plain struct. It has everything
// that an edge sets in a policy.Request, including values that no workload's
// policy uses.
type facts struct {
	Action string
	// Resource is the ARN of the requested resource.
	Resource string

	// Condition keys. Empty means absent, because a present value is never empty.
	SourceVpc, SourceVpce, SourceVpcARN string
	VpcSourceIP                         netip.Addr
	SecureTransport                     string
	UserAgent                           string
	Time                                time.Time

	// These fields identify the caller, and both are empty for an anonymous caller. Principal is the ARN by which a
	// policy names the caller; for a session, it is the role's ARN.
	Principal        string
	PrincipalAccount string
	Tags             map[string]string
}

// lowerTeam returns the team tag in lower case. The other engines receive it so, and the conversion is not timed,
// because some of them cannot ignore case.
func (f *facts) lowerTeam() string { return strings.ToLower(f.Tags["team"]) }

// configuration keeps one copy of each value that an edge takes from its
// configuration, not from the request.
type configuration map[string]string

func (c configuration) shared(s string) string {
	if _, ok := c[s]; !ok {
		c[s] = strings.Clone(s)
	}
	return c[s]
}

// factsOf converts a query. It normalizes the spelling of the action.
func (c configuration) factsOf(q *policy.Query) (*facts, error) {
	f := &facts{Action: c.shared(q.Action), Resource: strings.Clone(q.Resource)}
	if strings.EqualFold(f.Action, onlyAction) {
		f.Action = c.shared(onlyAction)
	}
	for name, values := range q.Context {
		v := values[0]
		var err error
		switch name {
		case "aws:SourceVpc":
			f.SourceVpc = c.shared(v)
		case "aws:SourceVpce":
			f.SourceVpce = c.shared(v)
		case "aws:SourceVpcArn":
			f.SourceVpcARN = c.shared(v)
		case "aws:SecureTransport":
			f.SecureTransport = c.shared(v)
		case "aws:UserAgent":
			f.UserAgent = v
		case "aws:PrincipalTag/team", "aws:PrincipalTag/tenant":
			if f.Tags == nil {
				f.Tags = make(map[string]string)
			}
			f.Tags[strings.TrimPrefix(name, "aws:PrincipalTag/")] = v
		case "aws:VpcSourceIp":
			f.VpcSourceIP, err = netip.ParseAddr(v)
		case "aws:CurrentTime":
			f.Time, err = time.Parse(time.RFC3339, v)
		default:
			err = fmt.Errorf("no field for it")
		}
		if err != nil {
			return nil, fmt.Errorf("context %s: %w", name, err)
		}
	}
	if q.Principal != "" {
		p, err := policy.ParsePrincipal(q.Principal)
		if err != nil {
			return nil, err
		}
		f.PrincipalAccount, f.Principal = p.Account, p.ARN
		if p.RoleARN != "" {
			f.Principal = p.RoleARN
		}
	}
	return f, nil
}

// addr returns the source address. If it is absent, addr returns an address that
// is in no network of any workload.
func (f *facts) addr() netip.Addr {
	if !f.VpcSourceIP.IsValid() {
		return netip.IPv6Unspecified()
	}
	return f.VpcSourceIP
}

func isAccount(principal string) bool { return !strings.HasPrefix(principal, "arn:") }
