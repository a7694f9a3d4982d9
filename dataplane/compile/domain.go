package compile

import (
	"cmp"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/known"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/aws/routingrule"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Domain is a custom domain name.
type Domain struct {
	ID string
	// Name may contain a wildcard.
	Name   string
	Region string
	// Private is true for a private domain name. Such a name can be called only through certain VPC
	// endpoints, and only if the domain name's own policy allows the call.
	Private bool
	Policy  *policy.Program
	// ARN is the ARN of a private domain name, as its own policy and endpoint policies refer to it.
	ARN []byte
	// ConditionKeys holds the condition keys of a request through a private domain name.
	ConditionKeys map[string][]string
	// Certificate is an imported certificate, or nil if the edge obtains one from the cluster's CA.
	Certificate *tls.Certificate
	// Security is the name's TLS security policy.
	Security tlspolicy.Policy
	// Mappings holds the base path mappings that the routing mode uses.
	Mappings route.Mappings

	endpoints []string
}

// ViaDomainARNKey is the condition key that identifies the private domain name through which a request came.
// policy.Request stores condition keys in lower case.
const ViaDomainARNKey = "execute-api:viadomainarn"

func compileDomain(m *edgev1.Domain) (*Domain, error) {
	d := &Domain{
		ID: m.GetId(), Name: m.GetName(), Region: m.GetRegion(), Private: m.GetEndpointType() == "PRIVATE",
		Mappings: route.NewMappings(m.GetMappings()), endpoints: m.GetVpcEndpointIds(),
		Security: tlspolicy.Policy(m.GetSecurityPolicy()),
	}
	var err error
	if d.Policy, err = compilePolicy(m.GetPolicy()); err != nil {
		return nil, err
	}
	if d.Private {
		_, name, _ := strings.Cut(d.ID, ":")
		arn := known.ARNPrefix(d.Region) + m.GetAccount() + ":/domainnames/" + name
		d.ARN = []byte(arn)
		d.ConditionKeys = map[string][]string{ViaDomainARNKey: {arn}}
	}
	if len(m.GetCertificate()) > 0 {
		if d.Certificate, err = importedCertificate(m); err != nil {
			return nil, err
		}
	}
	return d, nil
}

func compileRoutingRules(m *edgev1.RoutingRules) (routingrule.List, error) {
	return routingrule.CompileList(m.GetRules())
}

// RoutingRules returns the rules that precede the mappings of a domain name.
func (t *Table) RoutingRules(d *Domain) routingrule.List {
	rules, _ := t.routingRules.get(d.ID)
	return rules
}

func importedCertificate(m *edgev1.Domain) (*tls.Certificate, error) {
	var chain []byte
	for _, der := range m.GetCertificate() {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	c, err := tls.X509KeyPair(chain, []byte(m.GetPrivateKey()))
	if err != nil {
		// Return a generic error, because the original error could put parts of the private key into a log.
		return nil, errors.New("the certificate does not match its key")
	}
	return &c, nil
}

// keys returns the lookup keys of a domain name. A key is the name itself, prefixed with an endpoint ID if
// the name is private.
func (d *Domain) keys() []string {
	if !d.Private {
		return []string{d.Name}
	}
	keys := make([]string, 0, len(d.endpoints))
	for _, id := range d.endpoints {
		keys = append(keys, id+"/"+d.Name)
	}
	return keys
}

func (n *next) setDomain(id string, d *Domain) {
	n.removeDomain(id)
	n.domains.set(id, d)
	n.redomain = true
	for _, key := range d.keys() {
		same, _ := n.domainsByKey.get(key)
		same = append(slices.Clone(same), d)
		slices.SortFunc(same, func(a, b *Domain) int { return cmp.Compare(a.ID, b.ID) })
		n.domainsByKey.set(key, same)
	}
	n.cover(d.Region)
}

func (n *next) removeDomain(id string) {
	old, ok := n.domains.get(id)
	if !ok {
		return
	}
	n.redomain = true
	n.domains.remove(id)
	for _, key := range old.keys() {
		same, _ := n.domainsByKey.get(key)
		same = slices.DeleteFunc(slices.Clone(same), func(d *Domain) bool { return d == old })
		if len(same) == 0 {
			n.domainsByKey.remove(key)
		} else {
			n.domainsByKey.set(key, same)
		}
	}
}

// certified returns the names for which edges need a certificate of the cluster's CA,
// sorted.
func certified(domains *shards[*Domain], balancers *shards[*Balancer]) []string {
	names := balancerNames(balancers)
	for _, d := range domains.all() {
		if d.Certificate == nil {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Domain returns the custom domain name that matches a lower-case host name, or nil. e is the VPC endpoint
// that the request came through. Its private domain names take precedence over the public names of its
// region. e is nil for the public listener. In that case, if several regions have the name, the first
// region wins.
func (t *Table) Domain(e *Endpoint, host string) *Domain {
	if t == nil || t.domains.pieces == nil {
		return nil
	}
	if e != nil {
		if own := t.domainsWithKey(e.ID, "/", host); len(own) > 0 {
			return own[0]
		}
	}
	_, parent, _ := strings.Cut(host, ".")
	for _, same := range [][]*Domain{t.domainsWithKey(host), t.domainsWithKey("*.", parent)} {
		for _, d := range same {
			if e == nil || d.Region == e.Region {
				return d
			}
		}
	}
	return nil
}

// domainsWithKey returns the domain names whose lookup key is the concatenation of the parts. It builds the key on the
// stack, which has room for an endpoint's ID and the longest DNS name.
func (t *Table) domainsWithKey(parts ...string) []*Domain {
	key := make([]byte, 0, 288)
	for _, part := range parts {
		key = append(key, part...)
	}
	return t.domainsByKey.piece(shardOfBytes(key))[string(key)]
}

// Certified returns the domain names for which the edge needs a certificate of the
// cluster's CA, sorted. Callers must not modify the slice: Tables may share it.
func (t *Table) Certified() []string {
	if t == nil {
		return nil
	}
	return t.certified
}
