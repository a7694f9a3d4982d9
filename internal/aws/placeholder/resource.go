package placeholder

import (
	"cmp"
	"strings"

	"github.com/google/uuid"

	"github.com/posternhq/postern/internal/aws/partition"
)

// format describes the identifiers of a resource type.
type format struct {
	cloudFormation, terraform string
	// service and resource are parts of the ARN.
	service, resource string
	id                string
}

// formats lists the types whose ID is not their name, and the types whose resources policies commonly name.
var formats = []format{
	{"AWS::CertificateManager::Certificate", "aws_acm_certificate", "acm", "certificate/{uuid}", "{arn}"},
	{"AWS::CloudWatch::Alarm", "aws_cloudwatch_metric_alarm", "cloudwatch", "alarm:{name}", "{name}"},
	{"AWS::Cognito::UserPool", "aws_cognito_user_pool", "cognito-idp", "userpool/{region}_{short}", "{region}_{short}"},
	{"AWS::DynamoDB::GlobalTable", "aws_dynamodb_global_table", "dynamodb", "table/{name}", "{name}"},
	{"AWS::DynamoDB::Table", "aws_dynamodb_table", "dynamodb", "table/{name}", "{name}"},
	{"AWS::ECS::Cluster", "aws_ecs_cluster", "ecs", "cluster/{name}", "{name}"},
	{
		"AWS::ElasticLoadBalancingV2::Listener", "aws_lb_listener",
		"elasticloadbalancing", "listener/net/{word}/{word}/{word}", "{arn}",
	},
	{"AWS::ElasticLoadBalancingV2::LoadBalancer", "aws_lb", "elasticloadbalancing", "loadbalancer/net/{name}/{word}", "{arn}"},
	{"AWS::Events::EventBus", "aws_cloudwatch_event_bus", "events", "event-bus/{name}", "{name}"},
	{"AWS::Events::Rule", "aws_cloudwatch_event_rule", "events", "rule/{name}", "{name}"},
	{"AWS::KMS::Key", "aws_kms_key", "kms", "key/{uuid}", "{name}"},
	{"AWS::Kinesis::Stream", "aws_kinesis_stream", "kinesis", "stream/{name}", "{name}"},
	{"AWS::KinesisFirehose::DeliveryStream", "aws_kinesis_firehose_delivery_stream", "firehose", "deliverystream/{name}", "{name}"},
	{"AWS::Lambda::Function", "aws_lambda_function", "lambda", "function:{name}", "{name}"},
	{"AWS::SNS::Topic", "aws_sns_topic", "sns", "{name}", "{arn}"},
	{"AWS::SQS::Queue", "aws_sqs_queue", "sqs", "{name}", "https://sqs.{region}.amazonaws.com/{account}/{name}"},
	{"AWS::SecretsManager::Secret", "aws_secretsmanager_secret", "secretsmanager", "secret:{name}", "{arn}"},
	{"AWS::Serverless::StateMachine", "", "states", "stateMachine:{name}", "{arn}"},
	{"AWS::StepFunctions::StateMachine", "aws_sfn_state_machine", "states", "stateMachine:{name}", "{arn}"},
}

// Resource describes a resource that Postern does not create.
type Resource struct {
	// Type is spelled as in CloudFormation or as in Terraform: AWS::SQS::Queue or aws_sqs_queue.
	Type string
	// Service is the service in the ARN of a type without a known format.
	Service         string
	Region, Account string
	Name            string
	// Seed determines the parts of identifiers that AWS chooses at random.
	Seed string
}

func (r Resource) format() format {
	for _, known := range formats {
		if r.Type == known.cloudFormation || r.Type == known.terraform {
			return known
		}
	}
	return format{}
}

// HasFormat reports whether the formats of the type's identifiers are known.
func (r Resource) HasFormat() bool { return r.format() != format{} }

// Identifiers returns the resource's ID, which is its Ref in CloudFormation, and its ARN. They have the formats that
// AWS uses, and contain Mark only if the name does.
func (r Resource) Identifiers() (id, arn string) {
	f := r.format()
	random := uuid.NewSHA1(uuid.Nil, []byte(r.Seed)).String()
	digits := strings.ReplaceAll(random, "-", "")
	parts := strings.NewReplacer("{uuid}", random, "{word}", digits[:16], "{short}", digits[:9],
		"{name}", r.Name, "{region}", r.Region, "{account}", r.Account)
	arn = partition.ARN(cmp.Or(f.service, r.Service), r.Region, r.Account, parts.Replace(cmp.Or(f.resource, "{name}")))
	if f.id == "{arn}" {
		return arn, arn
	}
	return parts.Replace(cmp.Or(f.id, "{name}")), arn
}
