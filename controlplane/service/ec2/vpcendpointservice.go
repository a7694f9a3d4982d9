package ec2

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// Types of endpoints.
const (
	typeInterface = "Interface"
	typeGateway   = "Gateway"
)

// endpointService is a service behind VPC endpoints. Postern serves execute-api alone.
// Endpoints of the others exist, so that configurations which need them apply, but
// nothing answers there and their names do not resolve.
type endpointService struct {
	name string // such as com.amazonaws.us-west-2.ecr.api
	// label begins the service's host names: api.ecr. It is empty for services of
	// other accounts, which have no private name.
	label string
}

// apiService is the part of a service's name that its region does not change.
const apiService = "execute-api"

// gatewayServices have endpoints of both types.
var gatewayServices = []string{"dynamodb", "s3"}

// listedServices are the services that DescribeVpcEndpointServices shows. Requests can
// name others, too.
var listedServices = strings.Fields(`
	access-analyzer acm-pca application-autoscaling appconfig appconfigdata aps aps-workspaces athena autoscaling backup batch
	bedrock bedrock-agent bedrock-agent-runtime bedrock-runtime cassandra cloudformation cloudtrail codeartifact.api
	codeartifact.repositories codebuild codedeploy codepipeline config datasync dms dynamodb ebs ec2 ec2messages ecr.api ecr.dkr ecs
	ecs-agent ecs-telemetry eks eks-auth elasticache elasticfilesystem elasticloadbalancing elasticmapreduce events execute-api fsx
	git-codecommit glue guardduty-data kafka kinesis-firehose kinesis-streams kms lambda logs monitoring rds rds-data redshift
	redshift-data s3 sagemaker.api sagemaker.runtime scheduler secretsmanager securityhub servicediscovery sns sqs ssm ssmmessages
	states storagegateway sts sync-states textract transcribe transfer xray`)

// serviceName returns the name of the service that Postern serves.
func serviceName(region string) string { return partition.EndpointService(region, apiService) }

var foreignService = pattern.Lazy(`^vpce-svc-[0-9a-f]{8,17}$`)

// serviceNamed returns the service with a name. Any name is accepted that AWS may have,
// in the region of the request.
func serviceNamed(region, name string) (endpointService, error) {
	if name == serviceName(region) {
		return endpointService{name, apiService}, nil
	}
	// Some services have names of the partition "aws" everywhere.
	for _, prefix := range []string{partition.EndpointService(region, ""), "com.amazonaws." + region + ".", "aws.sagemaker." + region + "."} {
		short, ok := strings.CutPrefix(name, prefix)
		if !ok || short == "" || short == apiService {
			continue
		}
		if strings.HasPrefix(name, "aws.") || slices.Contains(listedServices, short) || awsmodel.Endpoint(short) != nil {
			parts := strings.Split(short, ".")
			slices.Reverse(parts)
			return endpointService{name, strings.Join(parts, ".")}, nil
		}
	}
	if short, ok := strings.CutPrefix(name, "com.amazonaws.vpce."+region+"."); ok && foreignService().MatchString(short) {
		return endpointService{name: name}, nil
	}
	return endpointService{}, apierr.New(apierr.KindNotFound, "InvalidServiceName", "The Vpc Endpoint Service '%s' does not exist", name)
}

func (e endpointService) types() []string {
	if slices.Contains(gatewayServices, e.label) {
		return []string{typeGateway, typeInterface}
	}
	return []string{typeInterface}
}

// zones returns the availability zones in which an endpoint may have interfaces.
func (e endpointService) zones(region string) []string {
	if e.label == apiService {
		return servedZones(region)
	}
	var names []string
	for _, z := range zonesOf(region) {
		names = append(names, z.name)
	}
	return names
}

// domain returns the service's name that private DNS answers, or "" if it has none.
func (e endpointService) domain(region string) string {
	if e.label == "" {
		return ""
	}
	return e.label + strings.TrimPrefix(partition.APIDomain(region), apiService)
}

// endpointDomain returns the domain of the names of the service's endpoints.
func (e endpointService) endpointDomain(region string) string {
	label := e.label
	if label == "" {
		label = e.name[strings.LastIndex(e.name, ".")+1:]
	}
	return label + strings.TrimPrefix(partition.EndpointDomain(region), apiService)
}

// describe returns the service as it offers one type of endpoints.
func (e endpointService) describe(region, kind string) *ec2v1.ServiceDetail {
	d := &ec2v1.ServiceDetail{
		ServiceName:                new(e.name),
		ServiceId:                  new(service.DerivedID("vpce-svc", region)),
		ServiceTypes:               []*ec2v1.ServiceTypeDetail{{ServiceType: new(kind)}},
		AvailabilityZones:          e.zones(region),
		Owner:                      new("amazon"),
		BaseEndpointDnsNames:       []string{e.endpointDomain(region)},
		VpcEndpointPolicySupported: new(true),
		AcceptanceRequired:         new(false),
		ManagesVpcEndpoints:        new(false),
		SupportedIpAddressTypes:    []string{"ipv4"},
	}
	if e.label != apiService {
		d.ServiceId = new(service.DerivedID("vpce-svc", region, e.name, kind))
	}
	if domain := e.domain(region); domain != "" && kind == typeInterface {
		d.PrivateDnsName = new(domain)
		d.PrivateDnsNames = []*ec2v1.PrivateDnsDetails{{PrivateDnsName: new(domain)}}
		d.PrivateDnsNameVerificationState = new("verified")
	}
	return d
}

// regionName matches the part of a service's name that is its region.
var regionName = pattern.Lazy(`^[a-z]{2}(?:-[a-z]+)+-\d$`)

var serviceFilters = members[*ec2v1.ServiceDetail](
	"service-name", "owner", "service-type=service_types.service_type", "supported-ip-address-types",
).and(filters[*ec2v1.ServiceDetail]{
	"service-region": func(d *ec2v1.ServiceDetail) []string {
		return slices.DeleteFunc(strings.Split(d.GetServiceName(), "."), func(part string) bool { return !regionName().MatchString(part) })
	},
}).withTags()

// DescribeVpcEndpointServices lists the services that AWS has in most regions, once for
// each type of endpoints.
func (s *server) DescribeVpcEndpointServices(ctx context.Context, req *ec2v1.DescribeVpcEndpointServicesRequest) (*ec2v1.DescribeVpcEndpointServicesResponse, error) {
	region := service.CallerOf(ctx).Region
	var services []endpointService
	for _, name := range req.GetServiceNames() {
		found, err := serviceNamed(region, name)
		if err != nil {
			return nil, err
		}
		services = append(services, found)
	}
	if len(services) == 0 {
		services = offeredServices(region, req.GetFilters())
	}
	found, next, err := describe(ctx, s, listing[*ec2v1.ServiceDetail]{
		id: func(d *ec2v1.ServiceDetail) string {
			id := d.GetServiceName() + " " + d.GetServiceTypes()[0].GetServiceType()
			if strings.HasSuffix(d.GetServiceName(), "."+apiService) {
				id = " " + id // first: the only one whose endpoints serve, and once the only one
			}
			return id
		},
		filters: serviceFilters,
		all: func(*server, *state.View, service.Caller) []*ec2v1.ServiceDetail {
			var all []*ec2v1.ServiceDetail
			for _, e := range services {
				for _, kind := range e.types() {
					all = append(all, e.describe(region, kind))
				}
			}
			return all
		},
	}, req, nil)
	if err != nil {
		return nil, err
	}
	answer := &ec2v1.DescribeVpcEndpointServicesResponse{ServiceDetails: found, NextToken: next}
	for _, d := range found {
		if !slices.Contains(answer.ServiceNames, d.GetServiceName()) {
			answer.ServiceNames = append(answer.ServiceNames, d.GetServiceName())
		}
	}
	return answer, nil
}

// offeredServices returns the listed services, and those that a filter names.
func offeredServices(region string, filters []*ec2v1.Filter) []endpointService {
	var names []string
	for _, short := range listedServices {
		names = append(names, partition.EndpointService(region, short))
	}
	for _, f := range filters {
		if f.GetName() == "service-name" {
			names = append(names, f.GetValues()...)
		}
	}
	slices.Sort(names)
	var all []endpointService
	for _, name := range slices.Compact(names) {
		if e, err := serviceNamed(region, name); err == nil {
			all = append(all, e)
		}
	}
	return all
}
