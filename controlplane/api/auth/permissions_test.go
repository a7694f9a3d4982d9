package auth

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The permissions that testdata/permissions.txt lists for a request must suffice, and each of them must be necessary.
func TestLeastPermissions(t *testing.T) {
	var resources statev1.Txn
	if err := prototext.Unmarshal([]byte(readTestdata(t, "resources.textproto")), &resources); err != nil {
		t.Fatal(err)
	}
	for _, r := range resources.GetPuts() {
		if r.GetKey().GetAccount() == "" {
			r.Key.Account = account
			r.Key.Region = "eu-west-1"
		}
	}
	w := newWorld(t)
	w.put(resources.GetPuts()...)
	for _, paragraph := range strings.Split(readTestdata(t, "permissions.txt"), "\n\n")[1:] {
		lines := strings.Split(strings.TrimSpace(paragraph), "\n")
		req, err := parseRequest(lines[0])
		if err != nil {
			t.Errorf("%s: %v", lines[0], err)
			continue
		}
		var policies []string
		for _, line := range lines[1:] {
			policies = append(policies, policyFor(t, line))
		}
		if refusal := w.refusal(req, policies...); refusal != "" {
			t.Errorf("%s: %s", lines[0], refusal)
			continue
		}
		for i, line := range lines[1:] {
			refusal := w.refusal(req, slices.Concat(policies[:i], policies[i+1:])...)
			if action := strings.Fields(line)[0]; !strings.Contains(refusal, "perform: "+action+" ") {
				t.Errorf("%s: without %s, got the refusal %q", lines[0], line, refusal)
			}
		}
	}
}

func readTestdata(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "@", "eu-west-1:"+account)
}

func parseRequest(line string) (proto.Message, error) {
	name, fields, _ := strings.Cut(line, " ")
	fullName := "postern." + strings.Replace(name, ".", ".v1.", 1) + "Request"
	kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(fullName))
	if err != nil {
		return nil, err
	}
	req := kind.New().Interface()
	return req, prototext.Unmarshal([]byte(fields), req)
}

// policyFor returns the policy that grants one line of permissions.txt.
func policyFor(t *testing.T, line string) string {
	t.Helper()
	words := strings.Fields(line)
	absent := map[string]string{"aws:CurrentTime": "false"}
	values := map[string]string{"aws:RequestedRegion": "eu-west-1"}
	for _, condition := range words[2:] {
		key, value, _ := strings.Cut(condition, "=")
		absent[key] = strconv.FormatBool(value == "")
		values[key] = value
	}
	conditions, err := json.Marshal(map[string]any{"Null": absent, "ForAllValues:StringEquals": values})
	if err != nil {
		t.Fatal(err)
	}
	if words[1] == "*" {
		return strings.Replace(statement("Allow", words[0], "arn:aws:*:*:*:*", string(conditions)), `"Resource"`, `"NotResource"`, 1)
	}
	return statement("Allow", words[0], "arn:aws:*:"+words[1], string(conditions))
}
