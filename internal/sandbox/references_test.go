package sandbox

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/sandbox/standin"
)

func TestMadeUpValuesAreFollowed(t *testing.T) {
	dir := writeTree(t, map[string]string{
		"main.tf": `
data "aws_secret" "s" {}
resource "aws_db" "d" { for_each = var.all }
locals {
  secret = jsondecode(data.aws_secret.s.secret_string)
  mixed  = { real = aws_db.d["a"].name, port = aws_db.d["a"].port }
  cycle  = local.cycle.next
}
data "aws_iam_policy_document" "p" {
  statement { values = [sha256(local.secret["token"]), lookup(local.secret, "user")] }
}
resource "aws_x" "policy" { policy = data.aws_iam_policy_document.p.json }
resource "aws_x" "real" {
  name       = [local.mixed.real, module.m.real, local.cycle, aws_x.policy.id, [for d in aws_db.d : d.name]]
  depends_on = [data.aws_secret.s]
}
resource "aws_x" "loop" {
  dynamic "ingress" { for_each = [for d in aws_db.d : d.port] }
}
resource "aws_x" "each" {
  for_each = { a = local.mixed }
  name     = each.value.real
  port     = each.value.port
}
resource "aws_x" "output" { port = module.m.port }
module "m" {
  count = data.aws_secret.s.enabled ? 1 : 0
  given = local.mixed
}`,
		"main.tf.json": `{"resource": {"aws_x": {"json": {"rule": [{"port": "${local.mixed.port}"}]}}}}`,
		"m/main.tf": `
resource "aws_x" "absent" { port = var.given.port }
output "port" { value = var.given.port }
output "real" { value = var.given.real }`,
	})
	var c configuration
	if _, err := c.load(map[string]string{"": dir, "m": filepath.Join(dir, "m")}, "", nil); err != nil {
		t.Fatal(err)
	}
	instances := map[string][]map[string]any{}
	for name := range strings.FieldsSeq("policy real loop each output json") {
		instances["aws_x."+name] = []map[string]any{{}}
	}
	var got []string
	for _, d := range c.dependents([]StandIn{
		{"data.aws_secret.s", standin.Record{MadeUp: []string{"secret_string", "enabled"}}},
		{"aws_db.d", standin.Record{MadeUp: []string{"port"}}},
	}, instances) {
		for _, in := range d.Inputs {
			got = append(got, d.Address+"."+in.Argument+"="+in.Attribute)
		}
	}
	want := strings.Fields(`aws_x.each.port=port aws_x.json.rule=port aws_x.loop.ingress=port aws_x.output.port=port
		aws_x.policy.policy=secret_string module.m.aws_x.absent.count=enabled`)
	if !slices.Equal(slices.Compact(got), want) {
		t.Errorf("got the inputs %q, want %q", got, want)
	}
	if keys := c.secretKeys(); !slices.Equal(keys, []string{"placeholder", "token", "user"}) {
		t.Errorf("got the secret's keys %q", keys)
	}
}
