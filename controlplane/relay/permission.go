package relay

import (
	"cmp"
	"encoding/xml"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
)

// access is an IAM action on one resource. The resource "*" stands for an operation that has no
// resource, or whose resource this package does not know. Only a statement for all resources allows it.
type access struct{ action, resource string }

// permissions returns the permissions that a request needs, following AWS's Service Authorization
// Reference. The result is never empty.
func (q *request) permissions(v *state.View) []access {
	action := q.operation
	var resources []string
	switch q.service.SigningName {
	case "dynamodb":
		if needed := q.dynamoDBPermissions(); len(needed) > 0 {
			return needed
		}
	case "s3":
		return q.s3Permissions(v)
	case "sqs":
		action = strings.TrimSuffix(action, "Batch")
		resources = []string{q.queueARN()}
	case "sns":
		action = strings.TrimSuffix(action, "Batch")
		resources = []string{q.text("TopicArn"), q.text("TargetArn")}
	case "states":
		resources = []string{q.text("stateMachineArn"), q.text("executionArn"), q.text("activityArn")}
	case "kinesis":
		resources = []string{q.text("StreamARN"), q.arn("stream/", q.text("StreamName"))}
	case "firehose":
		resources = []string{q.arn("deliverystream/", q.text("DeliveryStreamName"))}
	case "apigateway":
		action = q.Method
	case "secretsmanager":
		resources = []string{onlyARN(q.text("SecretId"))}
	case "kms":
		resources = []string{q.keyARN()}
	case "cognito-idp":
		resources = []string{q.arn("userpool/", q.text("UserPoolId"))}
	case "events":
		for _, entry := range listOf(q.parameters["Entries"]) {
			resources = append(resources, q.arn("event-bus/", cmp.Or(textOf(entry, "EventBusName"), "default")))
		}
	case "ssm":
		for _, name := range append([]any{q.text("Name"), q.text("Path")}, listOf(q.parameters["Names"])...) {
			text, _ := name.(string)
			resources = append(resources, q.parameterARN(text))
		}
	}
	var needed []access
	for _, resource := range resources {
		if resource != "" {
			needed = append(needed, q.permission(action, resource))
		}
	}
	if len(needed) == 0 {
		return []access{q.permission(action, "*")}
	}
	return needed
}

func (q *request) permission(operation, resource string) access {
	prefix := q.service.SigningName
	if prefix == "monitoring" {
		prefix = "cloudwatch"
	}
	action := prefix + ":" + operation
	return access{action: cmp.Or(renamedActions[action], action), resource: cmp.Or(resource, "*")}
}

// renamedActions maps operations to their IAM actions, where the names differ.
var renamedActions = map[string]string{
	"bedrock:Converse":       "bedrock:InvokeModel",
	"bedrock:ConverseStream": "bedrock:InvokeModelWithResponseStream",
	"lambda:Invoke":          "lambda:InvokeFunction",
}

func onlyARN(name string) string {
	if !strings.HasPrefix(name, "arn:") {
		return ""
	}
	return name
}

// keyARN returns the ARN of the KMS key that a request names, or "" if it names none or an alias.
func (q *request) keyARN() string {
	if strings.Contains(q.text("KeyId"), "alias/") {
		return ""
	}
	return q.arn("key/", q.text("KeyId"))
}

// arn returns the ARN of a resource in the caller's account. It returns name itself if that is empty or
// already an ARN.
func (q *request) arn(kind, name string) string {
	if name == "" || strings.HasPrefix(name, "arn:") {
		return name
	}
	return partition.ARN(q.service.SigningName, q.region, q.account, kind+name)
}

func listOf(v any) []any {
	list, _ := v.([]any)
	return list
}

// parameterARN returns the ARN of a Systems Manager parameter, without its version or label.
func (q *request) parameterARN(name string) string {
	if !strings.HasPrefix(name, "arn:") {
		name, _, _ = strings.Cut(strings.TrimPrefix(name, "/"), ":")
	}
	return q.arn("parameter/", name)
}

// queueARN returns the ARN of the queue that a request names by its URL, path or name.
func (q *request) queueARN() string {
	path := q.URL.Path
	if address, err := url.Parse(q.text("QueueUrl")); err == nil && address.Path != "" {
		path = address.Path
	}
	segments := strings.Split(strings.Trim(path, "/"), "/")
	if n := len(segments); n >= 2 {
		return partition.ARN("sqs", q.region, segments[n-2], segments[n-1])
	}
	return q.arn("", cmp.Or(q.text("QueueName"), segments[0]))
}

// transactionActions maps the kinds of items in a DynamoDB transaction to the actions that they need.
var transactionActions = map[string]string{
	"ConditionCheck": "ConditionCheckItem",
	"Delete":         "DeleteItem",
	"Get":            "GetItem",
	"Put":            "PutItem",
	"Update":         "UpdateItem",
}

func (q *request) dynamoDBPermissions() []access {
	var needed []access
	switch q.operation {
	case "BatchGetItem", "BatchWriteItem":
		tables, _ := q.parameters["RequestItems"].(object)
		for _, table := range slices.Sorted(maps.Keys(tables)) {
			needed = append(needed, q.permission(q.operation, q.arn("table/", table)))
		}
	case "TransactGetItems", "TransactWriteItems":
		for _, item := range listOf(q.parameters["TransactItems"]) {
			kinds, _ := item.(object)
			for _, kind := range slices.Sorted(maps.Keys(kinds)) {
				table := q.arn("table/", textOf(kinds[kind], "TableName"))
				needed = append(needed, q.permission(cmp.Or(transactionActions[kind], q.operation), table))
			}
		}
	case "ExecuteStatement":
		needed = append(needed, q.statementPermission(q.text("Statement")))
	case "BatchExecuteStatement", "ExecuteTransaction":
		for _, item := range slices.Concat(listOf(q.parameters["Statements"]), listOf(q.parameters["TransactStatements"])) {
			needed = append(needed, q.statementPermission(textOf(item, "Statement")))
		}
	default:
		needed = append(needed, q.permission(q.operation, q.tableARN(q.text("TableName"), q.text("IndexName"))))
	}
	return needed
}

// tableARN returns the ARN of a table, or of one of its indexes if index is not empty.
func (q *request) tableARN(table, index string) string {
	if table != "" && index != "" {
		return q.arn("table/", table) + "/index/" + index
	}
	return q.arn("table/", table)
}

// partiQL matches the start of a PartiQL statement. Its groups are the verb, the table in quotes, the table
// without quotes, and the index.
var partiQL = pattern.Lazy(`(?is)^\s*(select\b.*?\bfrom|insert\s+into|update|delete\s+from)\s+(?:"([^"]+)"|(\w+))(?:\."?([\w.-]+))?`)

func (q *request) statementPermission(statement string) access {
	found := partiQL().FindStringSubmatch(statement)
	if found == nil {
		return q.permission(q.operation, "*")
	}
	// All four verbs have six letters.
	verb := strings.ToUpper(found[1][:1]) + strings.ToLower(found[1][1:6])
	return q.permission("PartiQL"+verb, q.tableARN(found[2]+found[3], found[4]))
}

// s3Actions maps S3 operations to their IAM actions, where the names differ.
var s3Actions = map[string]string{
	"CompleteMultipartUpload": "PutObject",
	"CopyObject":              "PutObject",
	"CreateMultipartUpload":   "PutObject",
	"DeleteObjects":           "DeleteObject",
	"HeadBucket":              "ListBucket",
	"HeadObject":              "GetObject",
	"ListBuckets":             "ListAllMyBuckets",
	"ListMultipartUploads":    "ListBucketMultipartUploads",
	"ListObjectVersions":      "ListBucketVersions",
	"ListObjects":             "ListBucket",
	"ListObjectsV2":           "ListBucket",
	"ListParts":               "ListMultipartUploadParts",
	"UploadPart":              "PutObject",
	"UploadPartCopy":          "PutObject",
}

func (q *request) s3Permissions(v *state.View) []access {
	arn := func(path string) string { return partition.Of(q.region).Local("arn:aws:s3:::" + path) }
	action := cmp.Or(s3Actions[q.operation], q.operation)
	onVersion := func(action, resource, versionID string) access {
		return access{action: serviceaccess.ActionForVersion("s3:"+action, versionID), resource: resource}
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(q.URL.Path, "/"), "/")
	resource := arn(bucket + "/" + key)
	switch {
	case bucket == "":
		resource = "*"
	case q.operation == "DeleteObjects":
		var listed struct {
			Objects []struct {
				Key       string
				VersionID string `xml:"VersionId"`
			} `xml:"Object"`
		}
		if xml.Unmarshal(q.body, &listed) == nil && len(listed.Objects) > 0 {
			var needed []access
			for _, o := range listed.Objects {
				needed = append(needed, onVersion(action, arn(bucket+"/"+o.Key), o.VersionID))
			}
			return needed
		}
		resource = arn(bucket + "/*")
	case key == "":
		resource = arn(bucket)
	}
	needed := []access{onVersion(action, resource, q.URL.Query().Get("versionId"))}
	if action == "PutObject" && serviceaccess.SetsACL(serviceaccess.S3Conditions(q.Request)) {
		needed = append(needed, q.permission("PutObjectAcl", resource))
	}
	if action == "PutObject" && q.Header.Get("X-Amz-Tagging") != "" {
		needed = append(needed, q.permission("PutObjectTagging", resource))
	}
	if action == "GetObject" && serviceaccess.IsMissingObject(v, bucket, key) {
		needed = append(needed, q.permission("ListBucket", arn(bucket)))
	}
	if source, err := url.PathUnescape(q.Header.Get("X-Amz-Copy-Source")); err == nil && source != "" {
		source, versionID, _ := strings.Cut(strings.TrimPrefix(source, "/"), "?versionId=")
		needed = append(needed, onVersion("GetObject", arn(source), versionID))
		sourceBucket, sourceKey, _ := strings.Cut(source, "/")
		if serviceaccess.IsMissingObject(v, sourceBucket, sourceKey) {
			needed = append(needed, q.permission("ListBucket", arn(sourceBucket)))
		}
	}
	return needed
}
