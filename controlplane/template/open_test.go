package template

import (
	"errors"
	"fmt"
	"testing"
)

func TestOpenScope(t *testing.T) {
	parsed, err := Parse(`
Parameters:
  Required: {Type: String}
  Optional: {Type: String, Default: usual}
  Given: {Type: String, Default: usual}
  Stored: {Type: "AWS::SSM::Parameter::Value<String>", Default: /name}
Resources: {A: {Type: AWS::SNS::Topic}}`)
	if err != nil {
		t.Fatal(err)
	}
	given := map[string]string{"Given": "mine", "AWS::Partition": "aws-cn"}
	evaluate := func(expression any) (any, error) {
		return NewOpenScope(parsed, func(name string) (string, bool) { return given[name], given[name] != "" }).Evaluate(expression)
	}
	ref := func(name string) any { return map[string]any{"Ref": name} }
	for name, want := range map[string]string{
		"Required": "${Required}", "Optional": "usual", "Given": "mine", "Stored": "${Stored}", "AWS::Partition": "aws-cn", "A": "${A}",
	} {
		if got, err := evaluate(ref(name)); fmt.Sprint(got) != want {
			t.Errorf("%s is %v (%v), want %s", name, got, err, want)
		}
	}
	for name, isOpen := range map[string]bool{"Required": true, "Optional": false} {
		_, err := evaluate(map[string]any{"Fn::Base64": ref(name)})
		if _, got := errors.AsType[*OpenError](err); got != isOpen {
			t.Errorf("a function that inspects %s: got %v", name, err)
		}
	}
	if got, err := NewScope(parsed, nil).Evaluate(map[string]any{"Fn::Base64": "${a}"}); got != "JHthfQ==" {
		t.Errorf("a deployment takes a text for a placeholder: got %v, %v", got, err)
	}
}
