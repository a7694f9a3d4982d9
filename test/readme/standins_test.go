package readme

import (
	"regexp"
	"strings"
	"testing"
)

// standInConfiguration adds a queue and a secret to the guide's project. A boolean of a made-up key decides a rule of
// the endpoint's security group, so the guide's defect is no longer certain.
const standInConfiguration = `
data "aws_kms_key" "shared" { key_id = "alias/shared" }
data "aws_secretsmanager_secret_version" "login" { secret_id = "login" }
resource "aws_sqs_queue" "jobs" {
  name = "jobs"
  tags = { owner = jsondecode(data.aws_secretsmanager_secret_version.login.secret_string).user }
}
resource "aws_vpc_security_group_ingress_rule" "guessed" {
  security_group_id = aws_security_group.endpoint.id
  description       = aws_sqs_queue.jobs.arn
  ip_protocol       = "-1"
  cidr_ipv4         = data.aws_kms_key.shared.enabled ? "10.20.0.0/16" : "10.3.0.0/16"
}
output "queue" { value = aws_sqs_queue.jobs.arn }
`

func TestTerraformStandIns(t *testing.T) {
	out, code := checkTerraformGuide(t, standInConfiguration)
	for _, want := range []string{
		`Apply complete! Resources: 7 added`,
		`arn:aws:sqs:us-west-2:\d{12}:jobs`,
		`DOUBT not-deployed: aws_vpc_security_group_ingress_rule.guessed\n`,
		`aws_sqs_queue.jobs, data.aws_kms_key.shared`,
		`Examined 1 stage`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the output lacks %s", want)
		}
	}
	if t.Failed() || code == 0 || strings.Contains(out, "FAULT") || strings.Count(out, "DOUBT not-deployed") != 1 {
		t.Errorf("want one doubt about the rule and no defect, got exit code %d and\n%s", code, out)
	}
}
