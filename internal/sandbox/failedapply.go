package sandbox

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

// FailedApply is a call of terraform apply that has failed, and that no later call in its directory has repaired.
type FailedApply struct {
	// Tool is terraform or tofu.
	Tool string
	// Dir is the root module's directory, relative to the project.
	Dir string
	// Missing lists the resources that were not created. It is empty if they are not known.
	Missing []MissingResource
	// HasTainted is true if one of them exists, but has failed in a later step of its creation.
	HasTainted bool
}

// MissingResource is a resource of a Terraform configuration. Its address has no keys of instances.
type MissingResource struct{ Address, Type string }

// IsTerraform reports whether a program is Terraform or OpenTofu.
func IsTerraform(program string) bool {
	return toolName(program) == "terraform" || toolName(program) == "tofu"
}

// FailedApplies returns the failures that the shims have recorded. A script may have ignored them.
func (s *Sandbox) FailedApplies() ([]FailedApply, error) {
	all, err := readRecords[FailedApply](s.path("applies"))
	slices.SortFunc(all, func(a, b FailedApply) int { return strings.Compare(a.Dir, b.Dir) })
	return all, err
}

// recordFailure writes a FailedApply to a file. Terraform does not name the resources that it skips after an error,
// but another plan does.
func (t *terraform) recordFailure(ctx context.Context, file string) error {
	dir, err := filepath.Rel(t.Copy, t.dir)
	if err != nil {
		return err
	}
	failure := FailedApply{Tool: toolName(t.program), Dir: filepath.ToSlash(dir)}
	if ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "Planning again, to find the resources that were not created.")
		failure.Missing, failure.HasTainted = parseMissing(t.planAgain(ctx))
	}
	text, err := json.Marshal(failure)
	if err != nil {
		return err
	}
	return writeFile(file, string(text))
}

// planAgain returns the output of terraform plan -json. It returns nil if the plan fails, because it may then be incomplete.
func (t *terraform) planAgain(ctx context.Context) []byte {
	inputs := t.planInputs()
	for _, word := range t.args {
		// The mark of a saved plan contains the flags with which the plan was created.
		if plan, err := os.ReadFile(absolute(t.dir, word)); err == nil && word != t.command {
			if mark, err := os.ReadFile(t.record("marks", string(plan))); err == nil && json.Unmarshal(mark, &inputs) != nil {
				return nil
			}
		}
	}
	process := t.process(ctx, append([]string{"plan", "-json", "-input=false", "-refresh=false", "-lock=false"}, inputs...)...)
	process.Stderr = nil
	// A later entry replaces an earlier one.
	process.Env = append(process.Env, "TF_CLI_ARGS=", "TF_CLI_ARGS_plan=")
	output, err := process.Output()
	if err != nil {
		return nil
	}
	return output
}

// planInputs returns the flags of this call that decide what a plan contains.
func (t *terraform) planInputs() (flags []string) {
	args := t.allArguments()
	fromVariables := len(args) - len(t.args)
	for i := range fromVariables {
		// Terraform splits its variables as a shell would.
		args[i] = strings.NewReplacer(`"`, "", "'", "").Replace(args[i])
	}
	for i, word := range args {
		if name, _ := splitFlag(word); !slices.Contains([]string{"var", "var-file", "target", "exclude"}, name) {
			continue
		}
		flags = append(flags, word)
		if !strings.Contains(word, "=") && i+1 < len(args) {
			flags = append(flags, args[i+1])
		}
	}
	return flags
}

var instanceKey = pattern.Lazy(`\[(\d+|"(\\.|[^"\\])*")\]`)

// parseMissing reads the output of terraform plan -json. A resource is tainted if it has failed during its creation.
func parseMissing(output []byte) (missing []MissingResource, hasTainted bool) {
	for line := range bytes.Lines(output) {
		var message struct {
			Type   string
			Change struct {
				Action, Reason string
				Resource       struct {
					Address string `json:"addr"`
					Type    string `json:"resource_type"`
				}
			}
		}
		if json.Unmarshal(line, &message) != nil || message.Type != "planned_change" {
			continue
		}
		change := message.Change
		r := MissingResource{Address: instanceKey().ReplaceAllString(change.Resource.Address, ""), Type: change.Resource.Type}
		isTainted := change.Reason == "tainted"
		hasTainted = hasTainted || isTainted
		if (change.Action == "create" || isTainted) && !slices.Contains(missing, r) {
			missing = append(missing, r)
		}
	}
	return missing, hasTainted
}
