package leniency

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/quota"
	"github.com/posternhq/postern/internal/vpc/topology"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// noEffect reports settings of the current record that Postern stores without implementing them.
func (g *gapSearch) noEffect(settings ...string) {
	if len(settings) == 0 {
		return
	}
	g.add(NoEffect, "These settings of the %s have no effect: %s.", describeKey(g.key), strings.Join(settings, "; "))
	g.found[len(g.found)-1].settings = settings
}

func describeKey(k state.Key) string {
	if k.Type == statev1.Type_TYPE_ACCOUNT {
		return "account " + k.Account
	}
	return state.TypeName(k.Type) + " " + k.ID
}

// onlyStored returns the check for a type whose records have no effect at all.
func onlyStored(consequence string) func(*gapSearch) {
	return func(g *gapSearch) {
		g.add(NoEffect, "Postern only stores the %s %s: %s.", state.TypeName(g.key.Type), g.key.ID, consequence)
	}
}

func (g *gapSearch) bucket() {
	g.bucketConditions()
	names := slices.Sorted(maps.Keys(g.record.GetBucket().GetSettings()))
	g.noEffect(slices.DeleteFunc(names, func(name string) bool { return name == "BucketPolicy" || name == "BucketVersioning" })...)
}

func (g *gapSearch) functionSettings(f *statev1.Function) {
	var names []string
	note := func(set bool, name string) {
		if set && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	cfg := f.GetConfiguration()
	note(cfg.GetDeadLetterConfig() != nil, "DeadLetterConfig")
	note(len(cfg.GetFileSystemConfigs()) > 0, "FileSystemConfigs")
	note(cfg.GetKmsKeyArn() != "", "KMSKeyArn")
	note(cfg.GetTracingConfig().GetMode() == "Active", "TracingConfig")
	note(cfg.GetSnapStart().GetApplyOn() == "PublishedVersions", "SnapStart")
	for _, layer := range cfg.GetLayers() {
		note(!strings.Contains(layer.GetArn(), ":"+g.key.Account+":"), "the layer "+layer.GetArn())
	}
	for _, alias := range f.GetAliases() {
		note(len(alias.GetRoutingConfig().GetAdditionalVersionWeights()) > 0, "the RoutingConfig of the alias "+alias.GetName())
	}
	for _, s := range f.GetSettings() {
		note(s.GetEvents() != nil, "EventInvokeConfig")
		note(s.GetProvisioned() != nil, "ProvisionedConcurrencyConfig")
		note(s.GetUrl().GetInvokeMode() == "RESPONSE_STREAM", "InvokeMode")
	}
	g.noEffect(names...)
}

// effectiveAttributes lists the attributes of load balancers and target groups that Postern implements.
var effectiveAttributes = []string{
	balancing.DeletionProtection, balancing.PreserveClientIP, loadbalancer.ClientPort, loadbalancer.CrossZone,
	loadbalancer.ForwardedFor, loadbalancer.HTTP2, loadbalancer.IdleTimeout, loadbalancer.PreserveHost, loadbalancer.ProxyProtocol,
	loadbalancer.DeregistrationDelay, loadbalancer.DeregistrationTermination, loadbalancer.DNSFailoverCount,
	loadbalancer.DNSFailoverPercent, loadbalancer.RoutingCount, loadbalancer.RoutingPercent,
	loadbalancer.UnhealthyDrainingInterval, loadbalancer.UnhealthyTermination,
}

func (g *gapSearch) attributes(given, defaults balancing.Attributes) {
	g.noEffect(slices.DeleteFunc(slices.Sorted(maps.Keys(given)), func(key string) bool {
		return given[key] == defaults[key] || slices.Contains(effectiveAttributes, key)
	})...)
}

func (g *gapSearch) balancer() {
	b := g.record.GetLoadBalancer()
	g.attributes(b.GetAttributes(), balancing.BalancerAttributes(&statev1.LoadBalancer{Balancer: b.GetBalancer()}))
	for _, l := range b.GetListeners() {
		for _, rule := range balancing.Rules(l) {
			if loadbalancer.Action(rule).GetForwardConfig().GetTargetGroupStickinessConfig().GetEnabled() {
				g.noEffect("TargetGroupStickinessConfig")
			}
		}
	}
}

func (g *gapSearch) targetGroup() {
	group := g.record.GetTargetGroup()
	g.attributes(group.GetAttributes(), balancing.GroupAttributes(&statev1.TargetGroup{Group: group.GetGroup()}))
	g.reservedTargets(group)
}

// reservedTargets reports the targets at an address that their subnet reserves. AWS does not document whether it
// refuses to register them.
func (g *gapSearch) reservedTargets(group *statev1.TargetGroup) {
	for r := range g.view.List(statev1.Type_TYPE_SUBNET, g.key.Account, g.key.Region, group.GetGroup().GetVpcId()+"/") {
		cidr, err := netip.ParsePrefix(r.GetSubnet().GetCidrBlock())
		if err != nil {
			continue
		}
		for _, target := range group.GetTargets() {
			address, err := netip.ParseAddr(target.GetId())
			if err == nil && topology.IsReserved(cidr, address) {
				g.add(ReservedTarget, "The target group %s has the target %s, which is a reserved address of the subnet %s. "+
					"No server can have that address, and AWS may refuse to register it.", g.key.ID, address, cidr)
			}
		}
	}
}

// stageLimits reports the rate and burst limits that exceed the account's. Postern cannot know whether AWS has raised
// the limits of an account.
func (g *gapSearch) stageLimits() {
	rate, burst, limited, _ := quota.ParseAccount(g.view.Settings().GetAccountLimit())
	if !limited {
		rate = quota.DefaultRate
		burst = quota.DefaultBurst
	}
	for method, setting := range g.record.GetStage().GetMethodSettings().GetEntries() {
		// A setting has the default limits unless the user has chosen others.
		highRate := setting.GetThrottlingRateLimit() > rate && setting.GetThrottlingRateLimit() != quota.DefaultRate
		highBurst := int(setting.GetThrottlingBurstLimit()) > burst && setting.GetThrottlingBurstLimit() != quota.DefaultBurst
		if highRate || highBurst {
			g.add(StageLimit, "The limits of %s in the stage %s exceed the account's rate of %g or its burst of %d. AWS may refuse them, "+
				"and applies the account's limits in any case. If your account has higher limits, set --account-limit.",
				method, g.key.ID, rate, burst)
		}
	}
}
