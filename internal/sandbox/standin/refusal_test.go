package standin

import (
	"testing"

	"github.com/posternhq/postern/internal/aws/placeholder"
)

func TestPartsOfStandInsAreAdopted(t *testing.T) {
	p := &proxy{Config: Config{Records: Store(t.TempDir())}}
	if err := p.Records.save(&Record{Type: "aws_lambda_function", Names: []string{"lacking"}}, object{}); err != nil {
		t.Fatal(err)
	}
	for function, want := range map[string]bool{"lacking": true, "real": false, "": false} {
		if r, err := p.adopt("aws_lambda_permission", object{"function_name": function}); err != nil || (r != nil) != want {
			t.Errorf("%q: got %+v (%v)", function, r, err)
		}
	}
}

func TestOnlyRefusalsAreExcused(t *testing.T) {
	failure := func(summary string) message {
		return message{}.withTrue(diagnosticSeverity).with(diagnosticSummary, []byte(summary))
	}
	response := func(status, reason string) message {
		return failure("creating (" + placeholder.Mark + "): operation error EC2: CreateIt, https response error StatusCode: " +
			status + ", RequestID: 1, api error " + reason)
	}
	invalid := func(argument string) message {
		return failure("invalid").with(diagnosticPath, message{}.with(pathSteps, message{}.with(stepAttribute, []byte(argument))))
	}
	lacking := response("501", "NotImplemented: no")
	mistake := response("400", "InvalidSubnet.Range: no")
	p := &proxy{Config: Config{Records: Store(t.TempDir())}}
	for name, test := range map[string]struct {
		diagnostics []message
		want        bool
	}{
		"a success":                   {nil, false},
		"a missing service":           {[]message{lacking}, true},
		"an old SDK":                  {[]message{failure("NotImplemented: no\n\tstatus code: 501, request id: 1")}, true},
		"a mistake":                   {[]message{mistake}, false},
		"both":                        {[]message{lacking, mistake}, false},
		"a rejected placeholder":      {[]message{response("400", "NotFound: "+placeholder.Secret)}, true},
		"an invalid made-up argument": {[]message{invalid("secret")}, true},
		"an invalid real argument":    {[]message{invalid("name")}, false},
	} {
		r := p.excuse("aws_subnet", object{"secret": placeholder.Secret, "name": "real"}, test.diagnostics)
		if (r != nil) != test.want {
			t.Errorf("%s: got the record %+v", name, r)
		}
	}
}
