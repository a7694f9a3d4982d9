package ec2

import (
	"cmp"
	"context"
	"encoding/base64"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func unknownAttribute(name string) error {
	return invalidValue("Value (%s) for parameter attribute is invalid. Unknown attribute.", name)
}

func (s *server) DescribeInstanceAttribute(
	ctx context.Context, req *ec2v1.DescribeInstanceAttributeRequest,
) (*ec2v1.DescribeInstanceAttributeResponse, error) {
	v, c, err := s.read(ctx, req.DryRun)
	if err != nil {
		return nil, err
	}
	r, err := find(v, c, ec2kind.Instance, req.GetInstanceId())
	if err != nil {
		return nil, err
	}
	stored := r.GetInstance()
	instance := shownInstance(stored.GetInstance(), InstanceInterfaces(v, r))
	flag := func(b bool) *ec2v1.AttributeBooleanValue { return &ec2v1.AttributeBooleanValue{Value: &b} }
	text := func(value string) *ec2v1.AttributeValue {
		if value == "" {
			return &ec2v1.AttributeValue{}
		}
		return &ec2v1.AttributeValue{Value: &value}
	}
	response := map[string]*ec2v1.DescribeInstanceAttributeResponse{
		"blockDeviceMapping":                {BlockDeviceMappings: instance.GetBlockDeviceMappings()},
		"disableApiStop":                    {DisableApiStop: flag(stored.GetDisableApiStop())},
		"disableApiTermination":             {DisableApiTermination: flag(stored.GetDisableApiTermination())},
		"ebsOptimized":                      {EbsOptimized: flag(instance.GetEbsOptimized())},
		"enaSupport":                        {EnaSupport: flag(instance.GetEnaSupport())},
		"enclaveOptions":                    {EnclaveOptions: instance.GetEnclaveOptions()},
		"groupSet":                          {Groups: instance.GetSecurityGroups()},
		"instanceInitiatedShutdownBehavior": {InstanceInitiatedShutdownBehavior: text(stored.GetShutdownBehavior())},
		"instanceType":                      {InstanceType: text(instance.GetInstanceType())},
		"kernel":                            {KernelId: text("")},
		"productCodes":                      {},
		"ramdisk":                           {RamdiskId: text("")},
		"rootDeviceName":                    {RootDeviceName: text(instance.GetRootDeviceName())},
		"sourceDestCheck":                   {SourceDestCheck: flag(instance.GetSourceDestCheck())},
		"sriovNetSupport":                   {SriovNetSupport: text("")},
		"userData":                          {UserData: text(stored.GetUserData())},
	}[req.GetAttribute()]
	if response == nil {
		return nil, unknownAttribute(req.GetAttribute())
	}
	response.InstanceId = req.InstanceId
	return response, nil
}

// withNamedAttribute converts a request that uses the parameters Attribute and Value to one that has the
// attribute's own parameter.
func withNamedAttribute(req *ec2v1.ModifyInstanceAttributeRequest) (*ec2v1.ModifyInstanceAttributeRequest, error) {
	if req.Attribute == nil || req.Value == nil {
		return req, nil
	}
	named := proto.CloneOf(req)
	on, notBool := strconv.ParseBool(req.GetValue())
	flag := &ec2v1.AttributeBooleanValue{Value: &on}
	switch req.GetAttribute() {
	case "instanceType":
		named.InstanceType = &ec2v1.AttributeValue{Value: req.Value}
		return named, nil
	case "instanceInitiatedShutdownBehavior":
		named.InstanceInitiatedShutdownBehavior = &ec2v1.AttributeValue{Value: req.Value}
		return named, nil
	case "userData":
		data, err := base64.StdEncoding.DecodeString(req.GetValue())
		if err != nil {
			return nil, checkUserData(req.GetValue())
		}
		named.UserData = &ec2v1.BlobAttributeValue{Value: data}
		return named, nil
	case "disableApiStop":
		named.DisableApiStop = flag
	case "disableApiTermination":
		named.DisableApiTermination = flag
	case "ebsOptimized":
		named.EbsOptimized = flag
	case "sourceDestCheck":
		named.SourceDestCheck = flag
	default:
		return nil, unknownAttribute(req.GetAttribute())
	}
	if notBool != nil {
		return nil, invalidValue("Value (%s) for parameter value is invalid. It is true or false.", req.GetValue())
	}
	return named, nil
}

func (s *server) ModifyInstanceAttribute(
	ctx context.Context, given *ec2v1.ModifyInstanceAttributeRequest,
) (*ec2v1.ModifyInstanceAttributeResponse, error) {
	req, err := withNamedAttribute(given)
	if err != nil {
		return nil, err
	}
	attributes := 0
	for field := range req.ProtoReflect().Range {
		if field.Message() != nil || field.IsList() {
			attributes++
		}
	}
	if attributes != 1 {
		return nil, invalidCombination("Exactly one attribute of an instance must be specified, not %d.", attributes)
	}
	return editInstances(ctx, s, given, func(w *instanceWrite) (*ec2v1.ModifyInstanceAttributeResponse, error) {
		vpc, r, err := w.open(req.GetInstanceId())
		if err != nil {
			return nil, err
		}
		return &ec2v1.ModifyInstanceAttributeResponse{Return: new(true)}, vpc.setAttribute(r, req)
	})
}

// setAttribute changes the one attribute of an instance that a request contains.
func (w *vpcWrite) setAttribute(r *statev1.Record, req *ec2v1.ModifyInstanceAttributeRequest) (err error) {
	stored := r.GetInstance()
	instance := stored.GetInstance()
	primary := func() *ec2v1.NetworkInterface {
		id := InstanceInterfaces(w.view, r)[0].GetNetworkInterfaceId()
		return w.open(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, id)).GetNetworkInterface()
	}
	switch {
	case req.DisableApiStop != nil:
		stored.DisableApiStop = req.GetDisableApiStop().GetValue()
	case req.DisableApiTermination != nil:
		stored.DisableApiTermination = req.GetDisableApiTermination().GetValue()
	case req.InstanceInitiatedShutdownBehavior != nil:
		stored.ShutdownBehavior = req.GetInstanceInitiatedShutdownBehavior().GetValue()
	case req.SourceDestCheck != nil:
		primary().SourceDestCheck = new(req.GetSourceDestCheck().GetValue())
	case len(req.GetGroups()) > 0:
		primary().Groups, err = w.groupsNamed(req.GetGroups())
	// The remaining attributes can be changed only while the instance is stopped.
	case instance.GetState().GetName() != instanceStopped:
		err = incorrectInstanceState("The instance '%s' is not in the 'stopped' state.", instance.GetInstanceId())
	case req.InstanceType != nil:
		instance.InstanceType = new(req.GetInstanceType().GetValue())
		err = checkInstanceType(instance.GetInstanceType(), instance.GetArchitecture())
	case req.UserData != nil:
		stored.UserData = base64.StdEncoding.EncodeToString(req.GetUserData().GetValue())
		err = checkUserData(stored.GetUserData())
	default:
		instance.EbsOptimized = new(req.GetEbsOptimized().GetValue())
	}
	return err
}

func (s *server) ModifyInstanceMetadataOptions(
	ctx context.Context, req *ec2v1.ModifyInstanceMetadataOptionsRequest,
) (*ec2v1.ModifyInstanceMetadataOptionsResponse, error) {
	return editInstances(ctx, s, req, func(w *instanceWrite) (*ec2v1.ModifyInstanceMetadataOptionsResponse, error) {
		_, r, err := w.open(req.GetInstanceId())
		if err != nil {
			return nil, err
		}
		options := r.GetInstance().GetInstance().GetMetadataOptions()
		proto.Merge(options, &ec2v1.InstanceMetadataOptions{
			HttpEndpoint:            req.HttpEndpoint,
			HttpTokens:              req.HttpTokens,
			HttpPutResponseHopLimit: req.HttpPutResponseHopLimit,
			HttpProtocolIpv6:        req.HttpProtocolIpv6,
			InstanceMetadataTags:    req.InstanceMetadataTags,
		})
		return &ec2v1.ModifyInstanceMetadataOptionsResponse{InstanceId: req.InstanceId, InstanceMetadataOptions: options}, nil
	})
}

func monitoring(enabled bool) *ec2v1.Monitoring {
	if enabled {
		return &ec2v1.Monitoring{State: new("enabled")}
	}
	return &ec2v1.Monitoring{State: new("disabled")}
}

func (w *instanceWrite) monitor(ids []string, enabled bool) ([]*ec2v1.InstanceMonitoring, error) {
	var all []*ec2v1.InstanceMonitoring
	for _, id := range ids {
		_, r, err := w.open(id)
		if err != nil {
			return nil, err
		}
		r.GetInstance().Instance.Monitoring = monitoring(enabled)
		all = append(all, &ec2v1.InstanceMonitoring{InstanceId: &id, Monitoring: monitoring(enabled)})
	}
	return all, nil
}

func (s *server) MonitorInstances(ctx context.Context, req *ec2v1.MonitorInstancesRequest) (*ec2v1.MonitorInstancesResponse, error) {
	return editInstances(ctx, s, req, func(w *instanceWrite) (*ec2v1.MonitorInstancesResponse, error) {
		all, err := w.monitor(req.GetInstanceIds(), true)
		return &ec2v1.MonitorInstancesResponse{InstanceMonitorings: all}, err
	})
}

func (s *server) UnmonitorInstances(ctx context.Context, req *ec2v1.UnmonitorInstancesRequest) (*ec2v1.UnmonitorInstancesResponse, error) {
	return editInstances(ctx, s, req, func(w *instanceWrite) (*ec2v1.UnmonitorInstancesResponse, error) {
		all, err := w.monitor(req.GetInstanceIds(), false)
		return &ec2v1.UnmonitorInstancesResponse{InstanceMonitorings: all}, err
	})
}

func (s *server) DescribeInstanceCreditSpecifications(
	ctx context.Context, req *ec2v1.DescribeInstanceCreditSpecificationsRequest,
) (*ec2v1.DescribeInstanceCreditSpecificationsResponse, error) {
	found, next, err := describe(ctx, s, instanceListing, req, req.GetInstanceIds())
	response := &ec2v1.DescribeInstanceCreditSpecificationsResponse{NextToken: next}
	for _, i := range found {
		// Burstable types after T2 are unlimited by default.
		credits := "standard"
		if name := i.GetInstance().GetInstanceType(); burstableType().MatchString(name) && !strings.HasPrefix(name, "t2.") {
			credits = "unlimited"
		}
		response.InstanceCreditSpecifications = append(response.InstanceCreditSpecifications, &ec2v1.InstanceCreditSpecification{
			InstanceId: i.GetInstance().InstanceId,
			CpuCredits: new(cmp.Or(i.GetCpuCredits(), credits)),
		})
	}
	return response, err
}

func (s *server) ModifyInstanceCreditSpecification(
	ctx context.Context, req *ec2v1.ModifyInstanceCreditSpecificationRequest,
) (*ec2v1.ModifyInstanceCreditSpecificationResponse, error) {
	return editInstances(ctx, s, req, func(w *instanceWrite) (*ec2v1.ModifyInstanceCreditSpecificationResponse, error) {
		response := &ec2v1.ModifyInstanceCreditSpecificationResponse{}
		for _, spec := range req.GetInstanceCreditSpecifications() {
			_, r, err := w.open(spec.GetInstanceId())
			if err != nil {
				return nil, err
			}
			r.GetInstance().CpuCredits = spec.GetCpuCredits()
			response.SuccessfulInstanceCreditSpecifications = append(response.SuccessfulInstanceCreditSpecifications,
				&ec2v1.SuccessfulInstanceCreditSpecificationItem{InstanceId: spec.InstanceId})
		}
		return response, nil
	})
}
