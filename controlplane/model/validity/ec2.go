package validity

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const ec2Invalid = "InvalidParameterValue"

func checkSecurityGroup(c *checker, r *statev1.Record) {
	g := r.GetSecurityGroup().GetGroup()
	c.about(ec2Invalid, "Security group "+g.GetGroupName(), g.GetGroupId())
	for _, rule := range r.GetSecurityGroup().GetRules() {
		c.require(rule.GetIpProtocol() != "icmp" || rule.GetFromPort() != -1 || rule.GetToPort() == -1,
			"a rule for all ICMP types (FromPort -1) must allow all codes (ToPort -1)")
	}
}

// uniqueGroupName checks only a new group, because comparing all groups would slow down every change of a rule.
func (c *checker) uniqueGroupName(r *statev1.Record) {
	g := r.GetSecurityGroup().GetGroup()
	c.about("InvalidGroup.Duplicate", "Security group "+g.GetGroupName(), g.GetGroupId())
	for other := range c.view.List(statev1.Type_TYPE_SECURITY_GROUP, r.GetKey().GetAccount(), r.GetKey().GetRegion(), g.GetVpcId()+"/") {
		name := other.GetSecurityGroup().GetGroup().GetGroupName()
		c.require(!strings.EqualFold(name, g.GetGroupName()), "the VPC already has the group '%s', and names ignore case", name)
	}
}

func checkVPNGateway(c *checker, r *statev1.Record) {
	c.about(ec2Invalid, "VPN gateway "+c.key.ID, c.key.ID)
	asn := r.GetVpnGateway().GetAmazonSideAsn()
	c.require(64512 <= asn && asn <= 65534 || 4200000000 <= asn && asn <= 4294967294,
		"AmazonSideAsn must be from 64512 to 65534, or from 4200000000 to 4294967294")
}

func checkCustomerGateway(c *checker, r *statev1.Record) {
	c.about(ec2Invalid, "Customer gateway "+c.key.ID, c.key.ID)
	c.maxLength("DeviceName", r.GetCustomerGateway().GetDeviceName(), 255)
}

func checkKeyPair(c *checker, r *statev1.Record) {
	name := r.GetKeyPair().GetKeyName()
	c.about(ec2Invalid, "Key pair "+name, name)
	c.require(utf8.RuneCountInString(name) == len(name), "KeyName can contain only ASCII characters")
}

func checkFlowLog(c *checker, r *statev1.Record) {
	log := r.GetFlowLog()
	c.about(ec2Invalid, "Flow log of "+log.GetResourceId(), log.GetFlowLogId())
	c.require(log.GetLogDestinationType() != "s3" || !strings.Contains(log.GetLogDestination()+"/", "/AWSLogs/"),
		"LogDestination cannot have a subfolder named AWSLogs")
	c.require(strings.Contains(log.GetLogFormat(), "${"), "LogFormat needs at least one field")
}

// volumeLimits holds the sizes in GiB and the IOPS of each volume type. The IOPS are 0 if they cannot be chosen.
var volumeLimits = map[string]struct{ minSize, maxSize, minIOPS, maxIOPS int32 }{
	"gp2":      {1, 16384, 0, 0},
	"gp3":      {1, 65536, 3000, 80000},
	"io1":      {4, 16384, 100, 64000},
	"io2":      {4, 65536, 100, 256000},
	"sc1":      {125, 16384, 0, 0},
	"st1":      {125, 16384, 0, 0},
	"standard": {1, 1024, 0, 0},
}

func checkVolume(c *checker, r *statev1.Record) {
	volume := r.GetVolume()
	c.about(ec2Invalid, "Volume "+volume.GetVolumeId(), volume.GetVolumeId())
	c.oneOf("VolumeType", volume.GetVolumeType(), slices.Sorted(maps.Keys(volumeLimits))...)
	limits, known := volumeLimits[volume.GetVolumeType()]
	if known {
		c.between("VolumeSize", volume.GetSize(), limits.minSize, limits.maxSize)
	}
	if limits.maxIOPS > 0 && volume.Iops != nil {
		c.between("Iops", volume.GetIops(), limits.minIOPS, limits.maxIOPS)
	}
}
