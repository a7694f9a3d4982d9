package apigatewayv2

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/routingrule"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ruleSet is a modifiable copy of the list of a domain name's routing rules.
type ruleSet struct {
	view   *state.View
	caller service.Caller
	domain *statev1.Record
	rules  []*apigatewayv2v1.RoutingRule
}

// domainRequest is a request that names a custom domain name.
type domainRequest interface {
	GetDomainName() string
	GetDomainNameId() string
}

// ruleRequest is a request that describes a whole rule.
type ruleRequest interface {
	GetActions() []*apigatewayv2v1.RoutingRuleAction
	GetConditions() []*apigatewayv2v1.RoutingRuleCondition
	GetPriority() int32
}

type ruleDecision = service.Decision[*apigatewayv2v1.RoutingRule]

func errNoRule() error { return apierr.NotFound("Invalid routing rule identifier specified") }

func findRuleSet(v *state.View, c service.Caller, req domainRequest) (*ruleSet, error) {
	domain, err := service.FindDomainName(v, c, req.GetDomainName(), req.GetDomainNameId())
	if err != nil {
		return nil, err
	}
	return &ruleSet{view: v, caller: c, domain: domain, rules: slices.Clone(routing.StoredRules(v, domain))}, nil
}

func (s *server) readRuleSet(ctx context.Context, req domainRequest) (*ruleSet, error) {
	v, err := service.ReadView(ctx, s.cfg.Config)
	if err != nil {
		return nil, err
	}
	return findRuleSet(v, service.CallerOf(ctx), req)
}

// inDomain returns the body of a write operation on the rules of the domain name in a request.
func inDomain[M proto.Message](req domainRequest, decide func(*ruleSet) (*service.Decision[M], error)) service.Decide[M] {
	return func(v *state.View, c service.Caller) (*service.Decision[M], error) {
		d, err := findRuleSet(v, c, req)
		if err != nil {
			return nil, err
		}
		return decide(d)
	}
}

// index returns the position of the rule with an ID, or -1.
func (d *ruleSet) index(id string) int {
	return slices.IndexFunc(d.rules, func(r *apigatewayv2v1.RoutingRule) bool { return r.GetRoutingRuleId() == id })
}

func (d *ruleSet) remove(id string) error {
	i := d.index(id)
	if i < 0 {
		return errNoRule()
	}
	d.rules = slices.Delete(d.rules, i, i+1)
	return nil
}

// add validates a rule, and returns the decision to store the set with that rule.
func (d *ruleSet) add(id string, req ruleRequest) (*ruleDecision, error) {
	rule := &apigatewayv2v1.RoutingRule{
		RoutingRuleId:  &id,
		RoutingRuleArn: new(routing.RuleARN(state.KeyOf(d.domain.GetKey()), id)),
		Priority:       new(req.GetPriority()),
		Conditions:     req.GetConditions(),
		Actions:        req.GetActions(),
	}
	compiled, err := routingrule.Compile(rule)
	if err != nil {
		return nil, apierr.BadRequest("Invalid routing rule specified: %v", err)
	}
	api, err := d.findTarget(compiled)
	if err != nil {
		return nil, err
	}
	i, taken := slices.BinarySearchFunc(d.rules, rule, func(a, b *apigatewayv2v1.RoutingRule) int {
		return cmp.Compare(a.GetPriority(), b.GetPriority())
	})
	if taken {
		return nil, apierr.AlreadyExists(apierr.BadRequest("Trying to add rule with duplicate priority: %d", rule.GetPriority()))
	}
	d.rules = slices.Insert(d.rules, i, rule)
	return service.NewDecision(d.txn(api), rule), nil
}

// findTarget returns the record of a rule's API, if the domain name may lead to the rule's stage.
func (d *ruleSet) findTarget(rule *routingrule.Rule) (*statev1.Record, error) {
	api := d.view.Get(d.caller.Key(statev1.Type_TYPE_REST_API, rule.API))
	privateAPI := slices.Contains(api.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE")
	privateName := d.domain.GetDomainName().GetDomain().GetDomainNameId() != ""
	switch {
	case api == nil:
		return nil, apierr.BadRequest("Invalid API identifier specified: account %s has no REST API %s in %s",
			d.caller.Account, rule.API, d.caller.Region)
	case d.view.Get(d.caller.Key(statev1.Type_TYPE_STAGE, rule.API+"/"+rule.Stage)) == nil:
		return nil, apierr.BadRequest("Invalid stage identifier specified")
	case privateName && !privateAPI:
		return nil, apierr.BadRequest("The routing rules of a PRIVATE domain name can only invoke private APIs.")
	case privateAPI && !privateName:
		return nil, apierr.BadRequest("The routing rules of a public domain name can only invoke public APIs.")
	}
	return api, nil
}

// txn returns the transaction that stores the rules. It also rewrites the domain name's record and the given records, so
// that concurrent changes of them conflict.
func (d *ruleSet) txn(related ...*statev1.Record) *statev1.Txn {
	stored := state.NewRecord(routing.RulesKey(d.domain.GetKey()), &statev1.RoutingRules{Rules: d.rules})
	txn := &statev1.Txn{Puts: []*statev1.Record{stored}}
	for _, r := range append(related, d.domain) {
		txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
		txn.Puts = append(txn.Puts, &statev1.Record{Key: r.GetKey(), Value: r.GetValue()})
	}
	return txn
}
