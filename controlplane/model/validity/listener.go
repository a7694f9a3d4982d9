package validity

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/pattern"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the limits of a listener rule.
const (
	maxValueLength = 128
	maxNameLength  = 40
	maxValues      = 5
	maxWildcards   = 6
)

var (
	hostCharacters = pattern.Lazy(`^[A-Za-z0-9.*?-]+$`)
	hostEnding     = pattern.Lazy(`(\.[A-Za-z*?]+|\*[A-Za-z?]*)$`)
	pathCharacters = pattern.Lazy(`^[A-Za-z0-9_.$/~"'@:+&*?-]+$`)
	headerName     = pattern.Lazy("^[A-Za-z0-9!#$%&'+.^_`|~-]+$")
	methodName     = pattern.Lazy(`^[A-Z_-]{1,40}$`)
	keyword        = pattern.Lazy(`#\{[^}]*\}`)
)

func (c *checker) listener(balancer *statev1.Record, l *statev1.Listener) {
	m := l.GetListener()
	subject := fmt.Sprintf("Load balancer %s, port %d", c.key.ID, m.GetPort())
	c.about("UnsupportedCertificate", subject, m.GetListenerArn())
	for _, arn := range balancing.Certificates(l) {
		d := balancing.Beside(c.view, balancer, arn).GetAcmCertificate().GetDetail()
		c.require(strings.Contains(d.GetDomainName(), "."), "the certificate %s must have a fully qualified domain name", arn)
		c.require(m.GetProtocol() != loadbalancer.TLS || d.GetKeyAlgorithm() != "RSA_4096",
			"the certificate %s has an RSA key of 4096 bits, and a TLS listener supports at most 3072", arn)
	}
	c.code = elbInvalid
	c.attributeValues(l.GetAttributes())
	c.actions(m, m.GetDefaultActions())
	for _, stored := range l.GetRules() {
		rule := stored.GetRule()
		c.about(elbInvalid, subject+", rule "+rule.GetPriority(), rule.GetRuleArn())
		c.actions(m, rule.GetActions())
		c.conditions(rule.GetConditions())
	}
}

func (c *checker) actions(l *elbv2v1.Listener, all []*elbv2v1.Action) {
	for _, a := range all {
		c.require(a.RedirectConfig == nil || a.GetType() == loadbalancer.Redirect, "only a redirect action can have a RedirectConfig")
		c.require(a.FixedResponseConfig == nil || a.GetType() == loadbalancer.FixedResponse,
			"only a fixed-response action can have a FixedResponseConfig")
		if sticky := a.GetForwardConfig().GetTargetGroupStickinessConfig(); sticky.GetEnabled() && loadbalancer.IsHTTP(l.GetProtocol()) {
			c.between("the stickiness's DurationSeconds", sticky.GetDurationSeconds(), 1, weekSeconds)
		}
		seen := map[string]bool{}
		for _, g := range a.GetForwardConfig().GetTargetGroups() {
			c.require(!seen[g.GetTargetGroupArn()], "an action can name the target group %s only once", g.GetTargetGroupArn())
			seen[g.GetTargetGroupArn()] = true
		}
		redirect := a.GetRedirectConfig()
		c.redirectPart("Host", redirect.GetHost(), "#{host}")
		c.redirectPart("Path", redirect.GetPath(), "#{host}", "#{path}", "#{port}")
		c.redirectPart("Query", redirect.GetQuery(), "#{host}", "#{path}", "#{port}", "#{protocol}", "#{query}")
	}
}

func (c *checker) redirectPart(name, value string, keywords ...string) {
	c.maxLength("the redirect's "+name, value, maxValueLength)
	for _, found := range keyword().FindAllString(value, -1) {
		c.oneOf("a keyword in the redirect's "+name, found, keywords...)
	}
}

func (c *checker) conditions(all []*elbv2v1.RuleCondition) {
	var patterns, expressions []string
	count := 0
	for _, m := range all {
		c.conditionMembers(m)
		c.conditionValues(m)
		host := m.GetHostHeaderConfig()
		path := m.GetPathPatternConfig()
		header := m.GetHttpHeaderConfig()
		values := slices.Concat(host.GetValues(), path.GetValues(), header.GetValues())
		patterns = append(patterns, values...)
		expressions = slices.Concat(expressions, host.GetRegexValues(), path.GetRegexValues(), header.GetRegexValues())
		count += len(values) + len(m.GetHttpRequestMethodConfig().GetValues()) + len(m.GetSourceIpConfig().GetValues())
		for _, pair := range m.GetQueryStringConfig().GetValues() {
			patterns = append(patterns, pair.GetKey(), pair.GetValue())
			count++
		}
	}
	for _, value := range slices.Concat(patterns, expressions) {
		c.maxLength("a condition's value", value, maxValueLength)
		c.require(!strings.ContainsFunc(value, unicode.IsControl), "a condition's value cannot contain control characters")
	}
	c.require(count+len(expressions) <= maxValues, "a rule can have at most %d values and regular expressions", maxValues)
	joined := strings.Join(patterns, "")
	c.require(strings.Count(joined, "*")+strings.Count(joined, "?") <= maxWildcards, "a rule can have at most %d wildcards", maxWildcards)
}

// conditionMembers requires a condition to have only the members that belong to its field.
func (c *checker) conditionMembers(m *elbv2v1.RuleCondition) {
	only := func(member string, given bool, fields ...string) {
		c.require(!given || slices.Contains(fields, m.GetField()), "a condition on %s cannot have %s", m.GetField(), member)
	}
	only("Values", len(m.GetValues()) > 0, "host-header", "path-pattern")
	only("RegexValues", len(m.GetRegexValues()) > 0, "host-header", "path-pattern", "http-header")
	only("HostHeaderConfig", m.HostHeaderConfig != nil, "host-header")
	only("PathPatternConfig", m.PathPatternConfig != nil, "path-pattern")
	only("HttpHeaderConfig", m.HttpHeaderConfig != nil, "http-header")
	only("HttpRequestMethodConfig", m.HttpRequestMethodConfig != nil, "http-request-method")
	only("QueryStringConfig", m.QueryStringConfig != nil, "query-string")
	only("SourceIpConfig", m.SourceIpConfig != nil, "source-ip")
}

func (c *checker) conditionValues(m *elbv2v1.RuleCondition) {
	for _, host := range m.GetHostHeaderConfig().GetValues() {
		c.require(hostCharacters().MatchString(host) && hostEnding().MatchString(host),
			"the host '%s' can contain only letters, digits and - . * ?, and must end in a dot and letters, without a port", host)
	}
	for _, path := range m.GetPathPatternConfig().GetValues() {
		c.require(pathCharacters().MatchString(path), `the path '%s' can contain only letters, digits and _ - . $ / ~ " ' @ : + & * ?`, path)
	}
	if name := m.GetHttpHeaderConfig().GetHttpHeaderName(); name != "" {
		c.maxLength("HttpHeaderName", name, maxNameLength)
		c.require(headerName().MatchString(name), "HttpHeaderName '%s' must be the name of a header, without wildcards", name)
		c.require(!strings.EqualFold(name, "Host"), "HttpHeaderName cannot be Host. Use a host-header condition")
	}
	for _, method := range m.GetHttpRequestMethodConfig().GetValues() {
		c.require(methodName().MatchString(method), "the method '%s' can have only up to 40 capital letters, hyphens and underscores", method)
	}
	for _, pair := range m.GetQueryStringConfig().GetValues() {
		c.require(pair.GetValue() != "", "each entry of a query-string condition needs a Value")
	}
	c.require(!slices.Contains(m.GetSourceIpConfig().GetValues(), "255.255.255.255/32"), "a source cannot be 255.255.255.255/32")
}
