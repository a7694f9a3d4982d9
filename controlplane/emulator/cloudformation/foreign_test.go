package cloudformation_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	"github.com/posternhq/postern/test/moto"
	"github.com/posternhq/postern/test/poll"
)

// tableWith returns the declaration of a table with further properties.
func tableWith(properties string) string {
	return `{Type: AWS::DynamoDB::Table, Properties: {BillingMode: PAY_PER_REQUEST, KeySchema: [{AttributeName: id, KeyType: HASH}],
    AttributeDefinitions: [{AttributeName: id, AttributeType: S}], ` + properties + `}}`
}

// output returns the value of a stack's output.
func (s stacks) output(stack, key string) string {
	s.Helper()
	for _, output := range s.describe(stack).GetOutputs() {
		if output.GetOutputKey() == key {
			return output.GetOutputValue()
		}
	}
	return ""
}

// contains checks that got contains want.
func (s stacks) contains(got, want string) {
	s.Helper()
	if !strings.Contains(got, want) {
		s.Errorf("got %s, want it to contain %s", got, want)
	}
}

// dynamoDB calls DynamoDB through the node.
func (s stacks) dynamoDB(operation, body string) string {
	s.Helper()
	return moto.Call(s.T, s.node.URL(), "test/us-west-2/dynamodb", "DynamoDB_20120810."+operation, body)
}

func TestOtherServer(t *testing.T) {
	server := moto.Start(t)
	c := startTrio(t, func(cfg *controlplane.Config) {
		shortHeartbeat(cfg)
		if err := cfg.OtherServices.UnmarshalText([]byte("missing=" + server)); err != nil {
			t.Fatal(err)
		}
	})
	for _, test := range []struct {
		name string
		run  func(stacks)
	}{
		{"references", testForeignReferences},
		{"life of a table", testLifeOfTable},
		{"life of an alarm that the server ignores", testLifeOfAlarm},
		{"CloudWatch is forwarded", testForwardedCloudWatch},
		{"domain names", testSharedDomainNames},
		{"updates", testForeignUpdates},
		{"failures", testForeignFailures},
		{"service integrations", testServiceIntegrations},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(stacksOn(t, c.nodes[0])) })
	}
	t.Run("a new leader", func(t *testing.T) {
		const tables = 12
		template := "Resources:\n"
		for i := range tables {
			template += fmt.Sprintf("  T%d: %s\n", i, tableWith(""))
		}
		leader := c.leader(t, c.nodes...)
		s := stacksOn(t, leader)
		s.must(nil, s.create("resumed", template))
		count := func() int { return strings.Count(s.dynamoDB("ListTables", "{}"), "resumed-") }
		poll.Until(t, "a table exists", func() bool { return count() > 0 })
		c.wires.SetCut(leader.cfg.ID, true)
		s = stacksOn(t, c.leader(t, c.others(leader)...))
		s.ends("resumed", "CREATE_COMPLETE")
		if n := count(); n != tables {
			t.Errorf("there are %d tables, want %d", n, tables)
		}
		c.wires.SetCut(leader.cfg.ID, false)
	})
}

func testForeignReferences(s stacks) {
	s.deploy("refs", `
Transform: AWS::Serverless-2016-10-31
Resources:
  Table: {Type: AWS::Serverless::SimpleTable}
  Queue: {Type: AWS::SQS::Queue, Properties: {FifoQueue: true}}
  Topic: {Type: AWS::SNS::Topic, Properties: {TopicName: news}}
  Bus: {Type: AWS::Events::EventBus, Properties: {Name: shop}}
  Flow: {Type: AWS::Serverless::StateMachine, Properties: {Name: flow, Definition: {StartAt: A, States: {A: {Type: Succeed}}}}}
Outputs:
  Table: {Value: !Sub "${Table} ${Table.Arn}"}
  Queue: {Value: !Sub "${Queue} ${Queue.QueueUrl} ${Queue.QueueName}"}
  Others: {Value: !Sub "${Topic} ${Topic.TopicArn} ${Bus} ${Flow.Arn}"}
`, "CREATE_COMPLETE")
	const here = ":us-west-2:123456789012:"
	table := s.physical("refs", "Table")
	s.contains(table, "refs-Table-")
	s.contains(s.output("refs", "Table"), table+" arn:aws:dynamodb"+here+"table/"+table)
	s.contains(s.dynamoDB("ListTables", "{}"), table)
	url := s.physical("refs", "Queue")
	s.contains(url, ".fifo")
	s.contains(s.output("refs", "Queue"), url+" "+url+" refs-Queue-")
	s.contains(s.output("refs", "Others"), "arn:aws:sns"+here+"news arn:aws:sns"+here+"news shop arn:aws:states"+here+"stateMachine:flow")
	// Another account does not see the table.
	s.contains(moto.Call(s.T, s.node.URL(), "111122223333/us-west-2/dynamodb", "DynamoDB_20120810.ListTables", "{}"), "[]")
	s.delete("refs", "DELETE_COMPLETE")
	s.contains(s.dynamoDB("ListTables", "{}"), "[]")
}

func testLifeOfTable(s stacks) {
	const (
		indexed = `Tags: [{Key: team, Value: shop}],
    GlobalSecondaryIndexes: [{IndexName: again, KeySchema: [{AttributeName: id, KeyType: HASH}], Projection: {ProjectionType: ALL}}]`
		stream  = "\nOutputs: {Stream: {Value: !GetAtt Table.StreamArn}}"
		failing = "\n  Bad: {Type: AWS::EC2::VPC, DependsOn: Table, Properties: {CidrBlock: none}}"
		first   = `{"TableName": "first"}`
	)
	template := func(properties string) string { return "Resources:\n  Table: " + tableWith(properties) }
	s.deploy("life", template("TableName: first"), "CREATE_COMPLETE")
	s.dynamoDB("PutItem", `{"TableName": "first", "Item": {"id": {"S": "kept"}}}`)

	s.deploy("life", template("TableName: first, "+indexed)+failing, "UPDATE_ROLLBACK_COMPLETE")
	if described := s.dynamoDB("DescribeTable", first); strings.Contains(described, "again") {
		s.Errorf("the rollback has left the index: %s", described)
	}
	s.deploy("life", template("TableName: first, StreamSpecification: {StreamViewType: NEW_IMAGE}, "+indexed)+stream, "UPDATE_COMPLETE")
	s.contains(s.dynamoDB("DescribeTable", first), "again")
	s.contains(s.output("life", "Stream"), "table/first/stream/")

	s.deploy("life", template("TableName: second")+failing, "UPDATE_ROLLBACK_COMPLETE")
	s.contains(s.dynamoDB("ListTables", "{}"), `["first"]`)
	s.contains(s.dynamoDB("Scan", first), "kept")
	s.deploy("life", template("TableName: second"), "UPDATE_COMPLETE")
	s.contains(s.dynamoDB("ListTables", "{}"), `["second"]`)
	s.delete("life", "DELETE_COMPLETE")
	s.contains(s.dynamoDB("ListTables", "{}"), "[]")
}

func testForeignUpdates(s stacks) {
	const template = `
Parameters: {Timeout: {Type: Number}, Purpose: {Type: String}}
Resources:
  Queue: {Type: AWS::SQS::Queue, Properties: {VisibilityTimeout: !Ref Timeout}}
  Key: {Type: AWS::KMS::Key, Properties: {Description: !Ref Purpose, KeyPolicy: {Statement: []}}}
`
	s.deploy("updates", template, "CREATE_COMPLETE", "Timeout", "10", "Purpose", "old")
	s.deploy("updates", template, "UPDATE_COMPLETE", "Timeout", "77", "Purpose", "old")
	query := fmt.Sprintf(`{"QueueUrl": %q, "AttributeNames": ["VisibilityTimeout"]}`, s.physical("updates", "Queue"))
	s.contains(moto.Call(s.T, s.node.URL(), "test/us-west-2/sqs", "AmazonSQS.GetQueueAttributes", query), "77")
	s.deploy("updates", template, "UPDATE_ROLLBACK_COMPLETE", "Timeout", "77", "Purpose", "new")
	s.contains(s.reasons("updates"), "ignores changes to AWS::KMS::Key")
	s.delete("updates", "DELETE_COMPLETE")
}

func testForeignFailures(s stacks) {
	template := "Resources:\n  Table: " + tableWith("TableName: taken") +
		"\n  Secret: {Type: AWS::SecretsManager::Secret, DependsOn: Table, Properties: {Name: password}}"
	s.deploy("ignored", template, "ROLLBACK_COMPLETE")
	s.contains(s.reasons("ignored"), "ignores this type. To leave the resource out")
	s.contains(s.dynamoDB("ListTables", "{}"), "[]")

	skip := &cloudformationv1.Tags{Items: []*cloudformationv1.Tag{{Key: new("postern:skip-unknown"), Value: new("true")}}}
	s.must(s.CreateStack(s.Context(), &cloudformationv1.CreateStackRequest{StackName: new("skips"), TemplateBody: &template, Tags: skip}))
	s.ends("skips", "CREATE_COMPLETE")
	s.contains(s.physical("skips", "Secret"), ":secret:password")

	// An error in the template is never skipped, and the rollback must not delete the other stack's table.
	s.must(s.CreateStack(s.Context(), &cloudformationv1.CreateStackRequest{StackName: new("twice"), TemplateBody: &template, Tags: skip}))
	s.ends("twice", "ROLLBACK_COMPLETE")
	s.contains(s.reasons("twice"), "Table already exists: taken")
	s.contains(s.dynamoDB("ListTables", "{}"), "taken")
	s.delete("skips", "DELETE_COMPLETE")

	// Clients reach Postern's own Lambda, so they would never find this resource on the other server.
	s.refuses(s.create("own", "Resources: {M: {Type: AWS::Lambda::EventSourceMapping}}"), "Postern lacks those of M")
}

func TestSkippedResourcesKeepTheirNames(t *testing.T) {
	t.Parallel()
	s := stacksOn(t, startNode(t))
	template := func(table string) *string {
		return new("Resources:\n  Table: " + tableWith("TableName: "+table) + `
  Queue: {Type: AWS::SQS::Queue, Properties: {QueueName: jobs}}
  Topic: {Type: AWS::SNS::Topic}
Outputs:
  All: {Value: !Sub "${Table} ${Table.Arn} ${Queue} ${Queue.Arn} ${Topic.TopicName}"}`)
	}
	skip := &cloudformationv1.Tags{Items: []*cloudformationv1.Tag{{Key: new("postern:skip-unknown"), Value: new("true")}}}
	s.must(s.CreateStack(s.Context(), &cloudformationv1.CreateStackRequest{StackName: new("s"), TemplateBody: template("orders"), Tags: skip}))
	s.ends("s", "CREATE_COMPLETE")
	s.contains(s.output("s", "All"), "orders arn:aws:dynamodb:us-west-2:123456789012:table/orders "+
		"https://sqs.us-west-2.amazonaws.com/123456789012/jobs arn:aws:sqs:us-west-2:123456789012:jobs s-Topic")
	s.must(s.UpdateStack(s.Context(), &cloudformationv1.UpdateStackRequest{StackName: new("s"), TemplateBody: template("sales"), Tags: skip}))
	s.ends("s", "UPDATE_COMPLETE")
	s.contains(s.output("s", "All"), "sales arn:aws:dynamodb:us-west-2:123456789012:table/sales ")
}
