package cli

import (
	"fmt"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/internal/pattern"
)

const (
	startAdvice = "use `postern dev`, or `postern cluster up` for separate processes in the background"
	clearAdvice = "use `postern fault clear ID`, or `postern fault clear` for all faults"
	stopAdvice  = "stop `postern dev` with Ctrl-C or SIGTERM, and `postern cluster up` with `postern cluster down`"
)

// foreignCommands maps commands that users expect, but that Postern does not have, to the way to do their job.
var foreignCommands = map[string]string{
	"postern deploy":       "use `postern api import FILE --stage NAME`, or deploy with the AWS CLI, CDK or Terraform",
	"postern why":          "use `postern vpc why`",
	"postern up":           startAdvice,
	"postern start":        startAdvice,
	"postern down":         stopAdvice,
	"postern stop":         stopAdvice,
	"postern reset":        "delete all resources of `postern dev` with `curl -X POST $AWS_ENDPOINT_URL/_postern/reset`",
	"postern api deploy":   "use `postern api import FILE --stage NAME`, `postern api rollout`, or `aws apigateway create-deployment`",
	"postern api create":   "use `postern api import FILE`, or `aws apigateway create-rest-api`",
	"postern api delete":   "use `aws apigateway delete-rest-api`",
	"postern fault remove": clearAdvice,
	"postern fault delete": clearAdvice,
	"postern fault rm":     clearAdvice,
	"postern stack deploy": "use `aws cloudformation deploy`, CDK or SAM",
}

var unexpectedArgument = pattern.Lazy(`^unexpected argument ([a-z-]+)`)

// explainForeignCommand adds advice to the parser's error about one of foreignCommands. parsed may be nil.
func (a *application) explainForeignCommand(err error, parsed *kong.Context) error {
	match := unexpectedArgument().FindStringSubmatch(err.Error())
	if match == nil || parsed == nil {
		return err
	}
	parent := "postern"
	if selected := parsed.Selected(); selected != nil {
		// The parser has selected a default command, which the user has not typed.
		if selected.Parent != nil && selected.Parent.DefaultCmd == selected {
			selected = selected.Parent
		}
		parent = selected.FullPath()
	}
	advice, known := foreignCommands[parent+" "+match[1]]
	if !known {
		return err
	}
	a.command = parent
	return fmt.Errorf("there is no command `%s %s`: %s", parent, match[1], advice)
}
