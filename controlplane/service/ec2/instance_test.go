package ec2

import (
	"testing"

	"github.com/posternhq/postern/controlplane/model/image"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestInstancesHoldTheirSubnetUntilTerminated(t *testing.T) {
	l := newLab(t)
	subnet := l.Subnet(l.VPC("10.1.0.0/16").GetVpcId(), "10.1.1.0/24", servicetest.Region+"a").SubnetId
	ran, err := l.RunInstances(l.Ctx(), &ec2v1.RunInstancesRequest{
		ImageId: new("ami-0123456789abcdef0"), SubnetId: subnet, MinCount: new(int32(2)), MaxCount: new(int32(2)),
	})
	both := servicetest.Must(t, ran, err).GetInstances()
	if a, b := both[0].GetPrivateIpAddress(), both[1].GetPrivateIpAddress(); a != "10.1.1.4" || b != "10.1.1.5" {
		t.Errorf("addresses %s and %s", a, b)
	}
	ids := []string{both[0].GetInstanceId(), both[1].GetInstanceId()}
	resize := &ec2v1.ModifyInstanceAttributeRequest{InstanceId: &ids[0], InstanceType: &ec2v1.AttributeValue{Value: new("t3.large")}}
	_, err = l.ModifyInstanceAttribute(l.Ctx(), resize)
	servicetest.WantCode(t, err, "IncorrectInstanceState")
	l.succeeds(l.StopInstances(l.Ctx(), &ec2v1.StopInstancesRequest{InstanceIds: ids[:1]}))
	l.succeeds(l.ModifyInstanceAttribute(l.Ctx(), resize))
	_, err = l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: subnet})
	servicetest.WantCode(t, err, "DependencyViolation")

	l.succeeds(l.TerminateInstances(l.Ctx(), &ec2v1.TerminateInstancesRequest{InstanceIds: ids}))
	l.succeeds(l.DeleteSubnet(l.Ctx(), &ec2v1.DeleteSubnetRequest{SubnetId: subnet}))
	found, err := l.DescribeInstances(l.Ctx(), &ec2v1.DescribeInstancesRequest{InstanceIds: ids[:1]})
	is := servicetest.Must(t, found, err).GetReservations()[0].GetInstances()[0]
	if is.GetState().GetName() != "terminated" || is.GetInstanceType() != "t3.large" {
		t.Errorf("after termination: %v", is)
	}
}

func TestRunInstancesRefusals(t *testing.T) {
	l := newLab(t)
	x86 := image.Parameters(servicetest.Region)["/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64"]
	for code, req := range map[string]*ec2v1.RunInstancesRequest{
		"InvalidAMIID.Malformed":           {ImageId: new("linux")},
		"InvalidKeyPair.NotFound":          {ImageId: &x86, KeyName: new("mine")},
		"InvalidParameterValue":            {ImageId: &x86, InstanceType: new("t4g.nano")},
		"InvalidLaunchTemplateId.NotFound": {LaunchTemplate: &ec2v1.LaunchTemplateSpecification{LaunchTemplateId: new("lt-00000000")}},
		"InvalidParameterCombination": {
			ImageId: &x86, SecurityGroups: []string{"default"}, NetworkInterfaces: []*ec2v1.InstanceNetworkInterfaceSpecification{{}},
		},
	} {
		req.MinCount = new(int32(1))
		req.MaxCount = req.MinCount
		_, err := l.RunInstances(l.Ctx(), req)
		servicetest.WantCode(t, err, code)
	}
}
