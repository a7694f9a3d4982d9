package validity

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/pattern"
	acmv1 "github.com/posternhq/postern/proto/postern/acm/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const ec2Combination = "InvalidParameterCombination"

var (
	idempotencyToken = pattern.Lazy(`^\w{0,32}$`)
	variableName     = pattern.Lazy(`^[A-Za-z]\w+$`)
	lambdaAction     = pattern.Lazy(`^(lambda:(\*|[A-Za-z]+)|\*)$`)
	sourceARN        = pattern.Lazy(`^(arn:aws[\w-]*:[\w-]+:([a-z]+(-[a-z]+)+-\d)?:(\d{12})?:.*)?$`)
	sourceAccount    = pattern.Lazy(`^(\d{12})?$`)
)

// ofRequest returns the violations that a stored record does not show. Only the response can warn about them.
func ofRequest(v *state.View, req proto.Message, txn *statev1.Txn) []Violation {
	c := &checker{view: v}
	switch req := req.(type) {
	case *acmv1.RequestCertificateRequest:
		c.certificateRequest(req)
	case *elbv2v1.CreateListenerRequest:
		c.about(elbInvalid, "Listener", "")
		c.require(len(req.GetAlpnPolicy()) == 0 || req.GetProtocol() == loadbalancer.TLS, "only a TLS listener can have an AlpnPolicy")
	case *elbv2v1.CreateTargetGroupRequest:
		c.about(elbInvalid, "Target group "+req.GetName(), "")
		c.require(req.GetProtocolVersion() == "" || loadbalancer.IsHTTP(req.GetProtocol()), "ProtocolVersion requires HTTP or HTTPS")
	case interface {
		GetConditions() []*elbv2v1.RuleCondition
	}:
		c.about(elbInvalid, "Rule", "")
		for _, m := range req.GetConditions() {
			c.require(len(m.GetValues()) == 0 || m.HostHeaderConfig == nil && m.PathPatternConfig == nil,
				"a condition on %s can have Values or its own configuration, but not both", m.GetField())
		}
	case *elbv2v1.ModifyLoadBalancerAttributesRequest:
		for _, r := range txn.GetPuts() {
			c.about(elbInvalid, "Load balancer "+r.GetKey().GetId(), "")
			c.require(secondaryCount(r) >= secondaryCount(v.Get(state.KeyOf(r.GetKey()))), "%s cannot be decreased", secondaryIPs)
		}
	case interface{ GetEnvironment() *lambdav1.Environment }:
		c.about("ValidationException", "Environment", "")
		for _, name := range slices.Sorted(maps.Keys(req.GetEnvironment().GetVariables())) {
			c.require(variableName().MatchString(name), "the name '%s' must be a letter followed by letters, digits or underscores", name)
		}
	case *lambdav1.AddPermissionRequest:
		c.about("ValidationException", "Permission "+req.GetStatementId(), "")
		c.require(lambdaAction().MatchString(req.GetAction()), "Action must be one of Lambda's, such as lambda:InvokeFunction")
		c.require(sourceARN().MatchString(req.GetSourceArn()), "SourceArn must be an ARN without wildcards in its region and account")
		c.require(sourceAccount().MatchString(req.GetSourceAccount()), "SourceAccount must have 12 digits")
	default:
		c.ec2Request(req, txn)
	}
	return c.found
}

func secondaryCount(balancer *statev1.Record) int {
	// A missing attribute means 0, and checkBalancer reports a malformed one.
	n, _ := strconv.Atoi(balancer.GetLoadBalancer().GetAttributes()[secondaryIPs])
	return n
}

func (c *checker) certificateRequest(req *acmv1.RequestCertificateRequest) {
	c.about("ValidationException", "Certificate for "+req.GetDomainName(), "")
	c.require(idempotencyToken().MatchString(req.GetIdempotencyToken()), "IdempotencyToken can have only up to 32 letters, digits and underscores")
	c.code = "InvalidDomainValidationOptionsException"
	for _, o := range req.GetDomainValidationOptions() {
		c.require(strings.HasSuffix(strings.ToLower("."+o.GetDomainName()), strings.ToLower("."+o.GetValidationDomain())),
			"the ValidationDomain '%s' must be %s or one of its parents", o.GetValidationDomain(), o.GetDomainName())
	}
}

func (c *checker) ec2Request(req proto.Message, txn *statev1.Txn) {
	const listOrCount = "give either secondary PrivateIpAddresses or SecondaryPrivateIpAddressCount"
	switch req := req.(type) {
	case *ec2v1.CreateSecurityGroupRequest:
		for _, r := range txn.GetPuts() {
			if r.GetSecurityGroup() != nil {
				c.uniqueGroupName(r)
			}
		}
	case *ec2v1.AssignPrivateIpAddressesRequest:
		c.about(ec2Combination, "Network interface", "")
		c.require(len(req.GetPrivateIpAddresses()) == 0 || req.GetSecondaryPrivateIpAddressCount() == 0, listOrCount)
	case *ec2v1.CreateNetworkInterfaceRequest:
		c.about(ec2Combination, "Network interface", "")
		c.require(len(req.GetPrivateIpAddresses()) <= 1 || req.GetSecondaryPrivateIpAddressCount() == 0, listOrCount)
	case *ec2v1.RunInstancesRequest:
		c.about(ec2Combination, "Instance", "")
		c.require(!req.GetHibernationOptions().GetConfigured() || !req.GetEnclaveOptions().GetEnabled(),
			"hibernation and Nitro Enclaves cannot both be enabled")
		for _, i := range req.GetNetworkInterfaces() {
			c.require(!i.GetAssociatePublicIpAddress() || len(req.GetNetworkInterfaces()) == 1,
				"AssociatePublicIpAddress requires a single network interface")
		}
	}
}
