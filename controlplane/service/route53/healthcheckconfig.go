package route53

import (
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
)

const (
	calculatedCheck = "CALCULATED"
	alarmCheck      = "CLOUDWATCH_METRIC"
	privateEndpoint = "PRIVATE"

	maxCheckString      = 255
	maxChildren         = 256
	maxFailureThreshold = 10
	minCheckerRegions   = 3
)

var endpointCheckTypes = []string{"HTTP", "HTTPS", "HTTP_STR_MATCH", "HTTPS_STR_MATCH", "TCP"}

var checkerRegions = []string{
	"us-east-1", "us-west-1", "us-west-2", "eu-west-1", "ap-southeast-1", "ap-southeast-2", "ap-northeast-1", "sa-east-1",
}

// reservedRanges lists the ranges, besides private and local ones, that a public check cannot monitor. AWS also refuses
// 198.18.0.0/15, from which Postern assigns its public addresses.
var reservedRanges = []string{
	"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.51.100.0/24", "203.0.113.0/24",
	"240.0.0.0/4", "2001:db8::/32",
}

// withCheckDefaults returns a copy of a check's configuration with AWS's defaults.
func withCheckDefaults(given *route53v1.HealthCheckConfig) *route53v1.HealthCheckConfig {
	config := &route53v1.HealthCheckConfig{Inverted: new(false), Disabled: new(false)}
	kind := given.GetType()
	if slices.Contains(endpointCheckTypes, kind) {
		config.RequestInterval = new(int32(30))
		config.FailureThreshold = new(int32(3))
		config.MeasureLatency = new(false)
		config.EnableSni = new(strings.HasPrefix(kind, "HTTPS"))
	}
	switch {
	case strings.HasPrefix(kind, "HTTPS"):
		config.Port = new(int32(443))
	case strings.HasPrefix(kind, "HTTP"):
		config.Port = new(int32(80))
	case kind == alarmCheck:
		config.InsufficientDataHealthStatus = new("LastKnownStatus")
	}
	proto.Merge(config, given)
	return config
}

// applyCheckUpdate applies a request to a check's configuration, and validates the result.
func applyCheckUpdate(config *route53v1.HealthCheckConfig, req *route53v1.UpdateHealthCheckRequest) error {
	if config.GetIpAddress() != "" && req.IpAddress != nil && req.GetIpAddress() == "" {
		return invalidInput("The IP address of a health check cannot be removed. Create a new health check instead.")
	}
	// The request's settings have the same names as those of the configuration.
	target := config.ProtoReflect()
	for field, value := range req.ProtoReflect().Range {
		if setting := target.Descriptor().Fields().ByName(field.Name()); setting != nil {
			target.Set(setting, value)
		}
	}
	for _, name := range req.GetResetElements() {
		switch name {
		case "FullyQualifiedDomainName":
			config.FullyQualifiedDomainName = nil
		case "Regions":
			config.Regions = nil
		case "ResourcePath":
			config.ResourcePath = nil
		case "ChildHealthChecks":
			config.ChildHealthChecks = nil
		default:
			return invalidMember(name, "resetElements",
				"satisfy enum value set: [FullyQualifiedDomainName, Regions, ResourcePath, ChildHealthChecks]")
		}
	}
	return validateCheck(config)
}

// validateCheck validates a configuration that has its defaults.
func validateCheck(c *route53v1.HealthCheckConfig) error {
	var validate func(*route53v1.HealthCheckConfig) error
	switch kind := c.GetType(); {
	case slices.Contains(endpointCheckTypes, kind):
		validate = validateEndpointCheck
	case kind == calculatedCheck:
		validate = validateCalculatedCheck
	case kind == alarmCheck:
		validate = validateAlarmCheck
	case kind == "RECOVERY_CONTROL":
		return apierr.Unsupported("Postern does not implement health checks of type RECOVERY_CONTROL. " +
			"To fail over by hand, set Inverted on a check of another type.")
	default:
		return invalidMember(kind, "healthCheckConfig.type", "satisfy enum value set: "+
			"[HTTP, HTTPS, HTTP_STR_MATCH, HTTPS_STR_MATCH, TCP, CALCULATED, CLOUDWATCH_METRIC, RECOVERY_CONTROL]")
	}
	if name := misplacedSetting(c); name != "" {
		return invalidInput("A health check of type %s must not have %s", c.GetType(), name)
	}
	return validate(c)
}

// misplacedSetting returns the name of a setting that does not apply to the check's type, or "".
func misplacedSetting(c *route53v1.HealthCheckConfig) string {
	kind := c.GetType()
	isEndpoint := slices.Contains(endpointCheckTypes, kind)
	for _, setting := range []struct {
		name           string
		given, applies bool
	}{
		{"IPAddress", c.GetIpAddress() != "", isEndpoint},
		{"FullyQualifiedDomainName", c.GetFullyQualifiedDomainName() != "", isEndpoint},
		{"Port", c.Port != nil, isEndpoint},
		{"RequestInterval", c.RequestInterval != nil, isEndpoint},
		{"FailureThreshold", c.FailureThreshold != nil, isEndpoint},
		{"MeasureLatency", c.GetMeasureLatency(), isEndpoint},
		{"Regions", len(c.GetRegions().GetValues()) > 0, isEndpoint},
		{"EndpointType", c.EndpointType != nil && c.GetEndpointType() != "PUBLIC", isEndpoint},
		{"HealthCheckSourceId", c.HealthCheckSourceId != nil, isEndpoint},
		{"ResourcePath", c.GetResourcePath() != "", strings.HasPrefix(kind, "HTTP")},
		{"EnableSNI", c.GetEnableSni(), strings.HasPrefix(kind, "HTTPS")},
		{"SearchString", c.GetSearchString() != "", strings.HasSuffix(kind, "_STR_MATCH")},
		{"ChildHealthChecks", len(c.GetChildHealthChecks().GetValues()) > 0, kind == calculatedCheck},
		{"HealthThreshold", c.GetHealthThreshold() != 0, kind == calculatedCheck},
		{"AlarmIdentifier", c.AlarmIdentifier != nil, kind == alarmCheck},
		{"InsufficientDataHealthStatus", c.InsufficientDataHealthStatus != nil, kind == alarmCheck},
		{"RoutingControlArn", c.RoutingControlArn != nil, false},
	} {
		if setting.given && !setting.applies {
			return setting.name
		}
	}
	return ""
}

func validateEndpointCheck(c *route53v1.HealthCheckConfig) error {
	name := c.GetFullyQualifiedDomainName()
	isPrivate := c.GetEndpointType() == privateEndpoint
	regions := c.GetRegions().GetValues()
	isUnknownRegion := func(region string) bool { return !slices.Contains(checkerRegions, region) }
	isBlank := func(r rune) bool { return r <= ' ' }
	switch {
	case c.GetIpAddress() == "" && name == "":
		return invalidInput("IPAddress or FullyQualifiedDomainName is required")
	case c.GetPort() < 1 || c.GetPort() > 65535:
		return invalidInput("A Port from 1 to 65535 is required")
	case c.GetRequestInterval() != 10 && c.GetRequestInterval() != 30:
		return invalidInput("RequestInterval must be 10 or 30")
	case c.GetFailureThreshold() < 1 || c.GetFailureThreshold() > maxFailureThreshold:
		return invalidInput("FailureThreshold must be from 1 to %d", maxFailureThreshold)
	case strings.HasSuffix(c.GetType(), "_STR_MATCH") && c.GetSearchString() == "":
		return invalidInput("A health check of type %s requires SearchString", c.GetType())
	case max(len(name), len(c.GetResourcePath()), len(c.GetSearchString())) > maxCheckString:
		return invalidInput("FullyQualifiedDomainName, ResourcePath and SearchString are limited to %d characters", maxCheckString)
	case strings.ContainsFunc(name, isBlank) || strings.ContainsAny(name, ";/?:@&=+$,"):
		return invalidInput("FullyQualifiedDomainName %q must be a host name, without a scheme, a port or a path", name)
	case strings.ContainsFunc(c.GetResourcePath(), isBlank):
		return invalidInput("Spaces and control characters in ResourcePath must be percent-encoded")
	case c.EndpointType != nil && !isPrivate && c.GetEndpointType() != "PUBLIC":
		return invalidMember(c.GetEndpointType(), "healthCheckConfig.endpointType", "satisfy enum value set: [PUBLIC, PRIVATE]")
	case isPrivate != (c.GetHealthCheckSourceId() != ""):
		return invalidInput("HealthCheckSourceId is required if EndpointType is PRIVATE, and is not allowed otherwise")
	case isPrivate && len(regions) > 0:
		return invalidInput("A private health check must not have Regions, because it runs in the region of its source")
	case len(regions) > 0 && len(regions) < minCheckerRegions, hasDuplicates(regions), slices.ContainsFunc(regions, isUnknownRegion):
		return invalidInput("Regions must contain at least %d of %s, each once", minCheckerRegions, strings.Join(checkerRegions, ", "))
	case c.GetIpAddress() == "":
		return nil
	}
	return validateCheckedAddress(c.GetIpAddress(), isPrivate)
}

func validateCheckedAddress(text string, isPrivate bool) error {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return invalidInput("IPAddress %q is not an IP address", text)
	}
	if !address.IsGlobalUnicast() {
		return invalidInput("The IP address %s is forbidden, because it is a local or multicast address", text)
	}
	contains := func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(address.Unmap()) }
	if !isPrivate && (address.IsPrivate() || slices.ContainsFunc(reservedRanges, contains)) {
		return invalidInput("The IP address %s is forbidden, because it is not public. "+
			"To check an address in a VPC, set EndpointType to PRIVATE.", text)
	}
	return nil
}

func validateCalculatedCheck(c *route53v1.HealthCheckConfig) error {
	children := c.GetChildHealthChecks().GetValues()
	if c.HealthThreshold == nil || c.GetHealthThreshold() < 0 || c.GetHealthThreshold() > maxChildren {
		return invalidInput("A calculated health check requires a HealthThreshold from 0 to %d", maxChildren)
	}
	if len(children) > maxChildren || hasDuplicates(children) {
		return invalidInput("ChildHealthChecks must contain at most %d health checks, each once", maxChildren)
	}
	return nil
}

func validateAlarmCheck(c *route53v1.HealthCheckConfig) error {
	if c.GetAlarmIdentifier().GetName() == "" || c.GetAlarmIdentifier().GetRegion() == "" {
		return invalidInput("A health check of type %s requires an AlarmIdentifier with Name and Region", alarmCheck)
	}
	status := c.GetInsufficientDataHealthStatus()
	if !slices.Contains([]string{"Healthy", "Unhealthy", "LastKnownStatus"}, status) {
		return invalidMember(status, "insufficientDataHealthStatus", "satisfy enum value set: [Healthy, Unhealthy, LastKnownStatus]")
	}
	return nil
}

func hasDuplicates(list []string) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(list)))) < len(list)
}
