package leniency

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/checktarget"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Doubt is a reason why AWS could treat a request differently, if the request passes a certain resource.
type Doubt struct {
	// Name is the kind of a finding or the name of a setting. It contains no spaces or commas.
	Name, Text string
	// IsGap is true if Postern does not know what AWS would do, and false if it knows that AWS is stricter.
	IsGap bool
	// NeedsCookies is true if the doubt concerns only clients that send cookies.
	NeedsCookies bool
}

// AlarmWithoutData names the doubt about a health check that follows a metric of which Postern has no data.
const AlarmWithoutData = "alarm-without-data"

// routineGaps lists the gaps that apply to nearly every resource of their kind. They limit every result, and say nothing
// about a particular one.
var routineGaps = []Kind{DeprecatedRuntime, FunctionSandbox, ResourcePolicy}

// harmlessSettings lists the beginnings of the names of settings that cannot change the outcome of a request. Any other
// setting without effect is a doubt, so that a new one cannot be forgotten.
var harmlessSettings = []string{
	// These settings concern logs, metrics, traces and encryption at rest.
	"access_logs.", "connection_logs.", "health_check_logs.", "metrics/enabled", "tracingEnabled", "TracingConfig",
	"enableNetworkAddressUsageMetrics", "KMSKeyArn",
	// These settings concern capacity, or calls that no request waits for.
	"instanceTenancy", "secondary_ips.", "ProvisionedConcurrencyConfig", "SnapStart", "DeadLetterConfig", "EventInvokeConfig",
	// Simulated clients use IPv4 and TLS 1.2 or later, and trust the cluster's CA.
	"ipAddressType", "ipv6.", "enableDns64", "securityPolicy", "certificateArn", "regionalCertificateArn",
	// These settings matter only together with stickiness.enabled, a web ACL or a function URL.
	"stickiness.type", "stickiness.app_cookie.", "stickiness.lb_cookie.", "waf.", "InvokeMode",
}

// targetChoices lists the beginnings of the names of settings that only decide which target of a group gets a request.
var targetChoices = []string{"stickiness.", "load_balancing.algorithm.", "slow_start."}

// doubtsKey is the key under which a View stores the doubts about a record.
type doubtsKey state.Key

// Doubts returns the doubts about the requests that pass a record. Those about an API's methods belong to its stages. The
// result is stored in the View, so sources must always be the same, and the caller must not modify the result.
func Doubts(v *state.View, r *statev1.Record, sources GapSources) []Doubt {
	return state.Memoize(v, doubtsKey(state.KeyOf(r.GetKey())), func(v *state.View) []Doubt {
		within := scope{account: r.GetKey().GetAccount(), only: r}
		doubts := doubtsOfLeftOutFilters(v, r)
		for _, f := range find(v, within) {
			doubts = append(doubts, Doubt{Name: string(f.Kind), Text: f.Message})
		}
		if text := checktarget.MissingData(v, r); text != "" {
			return append(doubts, Doubt{Name: AlarmWithoutData, Text: text, IsGap: true})
		}
		for _, f := range gaps(v, within, sources) {
			doubts = append(doubts, doubtsOfGap(f, r)...)
		}
		return doubts
	})
}

func doubtsOfGap(f Finding, r *statev1.Record) []Doubt {
	switch {
	case slices.Contains(routineGaps, f.Kind):
		return nil
	case f.Kind == UncheckedPrimary && !r.GetRrset().GetAlias().GetEvaluateTargetHealth():
		// The record never fails over, here as on AWS.
		return nil
	case len(f.settings) == 0:
		return []Doubt{{Name: string(f.Kind), Text: f.Message, IsGap: true}}
	}
	var doubts []Doubt
	for _, setting := range f.settings {
		begins := func(prefix string) bool { return strings.HasPrefix(setting, prefix) }
		group := r.GetTargetGroup()
		if slices.ContainsFunc(harmlessSettings, begins) || len(group.GetTargets()) == 1 && slices.ContainsFunc(targetChoices, begins) {
			continue
		}
		doubts = append(doubts, Doubt{
			Name:  settingName(setting),
			Text:  fmt.Sprintf("This setting of the %s has no effect in Postern: %s.", describeKey(f.Subject), setting),
			IsGap: true,
			// A network load balancer recognizes a client by its address instead.
			NeedsCookies: begins("stickiness.") && strings.HasPrefix(group.GetGroup().GetProtocol(), "HTTP"),
		})
	}
	return doubts
}

// settingName returns the name in a description such as "the RoutingConfig of the alias live" or "enableDns64: ...".
func settingName(setting string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(setting, "the "), " ")
	return strings.TrimSuffix(name, ":")
}
