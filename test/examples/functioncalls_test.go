package examples

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	lambdatypes "github.com/aws/aws-sdk-go-v2/service/lambda/types"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/test/moto"
	"github.com/posternhq/postern/test/optional"
)

// caller controls the function in testdata/calls.yaml, which evaluates a Python expression.
type caller struct {
	*account
	ids map[string]string
	// place is the function's current subnet and security group.
	place string
}

const (
	readColour = `client("ssm").get_parameter(Name="colour")`
	succeeds   = `"ok"`
)

func deployCaller(a *account) *caller {
	a.Helper()
	list := reach.ServicePrefixList(region, "com.amazonaws."+region+".s3")
	return &caller{account: a, ids: a.deploy("calls", "../test/examples/testdata/calls.yaml", map[string]string{"S3List": list})}
}

func (c *caller) move(subnet, group string) {
	c.Helper()
	if c.place == subnet+"/"+group {
		return
	}
	c.place = subnet + "/" + group
	_, err := lambda.NewFromConfig(c.config()).UpdateFunctionConfiguration(c.Context(), &lambda.UpdateFunctionConfigurationInput{
		FunctionName: new("caller"),
		VpcConfig:    &lambdatypes.VpcConfig{SubnetIds: []string{c.ids[subnet]}, SecurityGroupIds: []string{c.ids[group]}},
	})
	if err != nil {
		c.Fatal(err)
	}
	c.postern("wait", "--latest")
}

func (c *caller) expect(call, want string) {
	c.Helper()
	if got, log := c.invokeFunction("caller", map[string]any{"call": call, "timeout": 30}); !strings.Contains(got, want) {
		c.Errorf("%s in %q: got %s, want %s\n%s", call, c.place, got, want, log)
	}
}

// expectStop checks that a call fails, and that the function's log has the reason.
func (c *caller) expectStop(call, reason string) {
	c.Helper()
	var got, log string
	// On a busy machine, a short timeout can expire before Postern has decided.
	for _, timeout := range []float64{0.2, 5} {
		got, log = c.invokeFunction("caller", map[string]any{"call": call, "timeout": timeout})
		if got == succeeds {
			break
		}
		if strings.Contains(log, reason) {
			return
		}
	}
	c.Errorf("%s in %q: got %s, want a failure with %q in the log\n%s", call, c.place, got, reason, log)
}

func (c *caller) expectWarning(text string, want bool) {
	c.Helper()
	// The command fails if there are warnings.
	if got, err := c.try("warnings", "-o", "json"); got == "" || strings.Contains(got, text) != want {
		c.Errorf("got the warnings %s (%v); want a warning with %q: %t", got, err, text, want)
	}
}

func TestFunctionCalls(t *testing.T) {
	optional.Capability(t, "boto3", "", "python3", "-c", "import boto3")
	optional.Namespaces(t)
	t.Run("dev", func(t *testing.T) {
		_, a := start(t, "--other-services", "missing="+moto.Start(t))
		c := deployCaller(a)
		c.checkOtherServer()
		c.checkPolicies()
		c.checkNetwork()
		c.checkLeniency()
	})
	t.Run("authenticated", func(t *testing.T) {
		a, _ := startAuthenticated(t)
		deployCaller(a).checkPolicies()
	})
}

func (c *caller) checkOtherServer() {
	c.expect(`client("sqs").create_queue(QueueName="mine")`, succeeds)
	c.expect(`client("sqs").create_queue(QueueName="other")`, "no identity-based policy allows the sqs:CreateQueue")
	c.expect(`client("sns").list_topics()`, "AuthorizationError")
	c.expect(`client("dynamodb").scan(TableName="orders")`, "AccessDeniedException")
	c.expect(`client("sesv2").list_email_identities()`, "ses:ListEmailIdentities")
	c.expect(`[client("secretsmanager").create_secret(Name=n, SecretString="s") for n in ("mine", "other")]`, succeeds)
	c.expect(`client("secretsmanager").get_secret_value(SecretId="mine")`, succeeds)
	c.expect(`client("secretsmanager").get_secret_value(SecretId="other")`, "AccessDeniedException")
	c.expect(`client("athena").get_work_group(WorkGroup="primary")`, succeeds)
	c.expectWarning("athena:GetWorkGroup, which AWS may deny", true)
}

func (c *caller) checkPolicies() {
	const denied = "explicit deny in a resource-based policy"
	put := func(arguments string) string { return `client("s3").put_object(Bucket="files", Key=` + arguments + `)` }
	c.expect(readColour, succeeds)
	c.expect(`client("ssm").get_parameter(Name="size")`, "no identity-based policy allows")
	c.expectWarning("parameter/size", true)
	c.expect(`client("ssm", "powerless").get_parameter(Name="colour")`, "powerless/test is not authorized")
	c.expect(put(`"locked"`), denied)
	c.expect(put(`"inside"`), denied)
	c.expect(put(`"encrypted"`), denied)
	c.expect(put(`"encrypted", ServerSideEncryption="AES256"`), succeeds)

	c.move("Storage", "Open")
	c.expect(put(`"inside"`), succeeds)
	c.expect(`client("s3").get_object(Bucket="files", Key="inside")`, "no VPC endpoint policy allows")
	c.expect(readColour, succeeds)
	c.expectStop(`client("sts").get_caller_identity()`, "enable the private DNS")
	c.expectWarning("sts.us-west-2.amazonaws.com", true)
}

// checkNetwork compares real requests with `vpc why`.
func (c *caller) checkNetwork() {
	service := func(name string) string { return "https://" + name + "." + region + ".amazonaws.com/" }
	api := service(c.ids["Api"]+".execute-api") + "test/ok"
	for _, test := range []struct{ subnet, group, url, stop string }{
		{"Isolated", "Open", service("ssm"), ""},
		{"Isolated", "Open", "https://ssm.us-east-1.amazonaws.com/", "only names in us-west-2"},
		{"Isolated", "Open", service("files.s3"), "to the gateway endpoint"},
		{"Isolated", "Open", api, "no route to the internet"},
		{"Public", "Open", service("sts"), "no public address"},
		{"Private", "Open", service("sts"), ""},
		{"Private", "Open", api, ""},
		{"Private", "Open", service("logs"), "ingress rules"},
		{"Private", "OnlyS3", service("sts"), "egress rules"},
		{"Stranded", "Open", api, c.ids["Isolated"] + " has no route"},
		{"Filtered", "Open", api, "network ACLs"},
		{"Storage", "OnlyS3", service("files.s3"), ""},
		{"Storage", "OnlyS3", service("ssm"), "egress rules"},
		{"Spoke", "SpokeGroup", api, ""},
		{"OneWay", "SpokeGroup", api, "return route"},
		{"OneWay", "SpokeGroup", service("sts"), ""},
	} {
		c.move(test.subnet, test.group)
		if call := fmt.Sprintf("get(%q)", test.url); test.stop == "" {
			c.expect(call, succeeds)
		} else {
			c.expectStop(call, test.stop)
		}
		why, err := c.try("vpc", "why", "caller", test.url)
		if (err == nil) != (test.stop == "") || !strings.Contains(strings.Join(strings.Fields(why), " "), test.stop) {
			c.Errorf("vpc why %s in %s: got %s (%v), want the stop %q", test.url, c.place, why, err, test.stop)
		}
	}
}

// checkLeniency checks that failures become warnings in a lenient cluster, and that a fix removes its warning.
func (c *caller) checkLeniency() {
	c.expectUpload("", http.StatusForbidden)
	c.postern("admin", "settings", "--no-strict")
	c.expectUpload("", http.StatusOK)
	c.expectWarning("bucket-policy", true)
	c.expectUpload("made.up", http.StatusForbidden)

	c.move("Isolated", "Open")
	c.expect(`client("lambda").list_functions(), client("kinesis").list_streams()`, succeeds)
	warnings := []string{"lambda:ListFunctions", "kinesis:ListStreams", "kinesis.us-west-2.amazonaws.com"}
	for _, warning := range warnings {
		c.expectWarning(warning, true)
	}
	c.move("Private", "Open")
	_, err := iam.NewFromConfig(c.config()).AttachRolePolicy(c.Context(), &iam.AttachRolePolicyInput{
		RoleName:  new(c.ids["Role"]),
		PolicyArn: new("arn:aws:iam::aws:policy/AdministratorAccess"),
	})
	if err != nil {
		c.Fatal(err)
	}
	for _, warning := range warnings {
		c.expectWarning(warning, false)
	}
}

// expectUpload uploads, as the account's user, the object that the bucket's policy locks.
func (c *caller) expectUpload(origin string, want int) {
	c.Helper()
	request, err := http.NewRequestWithContext(c.Context(), http.MethodPut, c.api+"/files/locked", http.NoBody)
	if err != nil {
		c.Fatal(err)
	}
	request.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+c.AccessKeyID+"/date/"+region+"/s3/aws4_request")
	request.Header.Set(servicehost.OriginHeader, origin)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		c.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != want {
		c.Errorf("upload with the origin %q: got status %d, want %d", origin, response.StatusCode, want)
	}
}
