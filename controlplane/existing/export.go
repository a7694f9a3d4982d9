package existing

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/internal/pattern"
)

// plainWord matches what needs no quotes in any shell, and is no flag. It covers all valid names and IDs.
var plainWord = pattern.Lazy(`^[\w/][\w/+=,.@:-]*$`)

// command returns the export for an ID, or that of all resources if there is no such command. The result is "" if
// neither exists.
func (e export) command(k *kind, region, id string) string {
	text := e.all
	if e.one != "" && plainWord().MatchString(id) {
		text = strings.ReplaceAll(e.one, "{id}", id)
	}
	if text == "" {
		return ""
	}
	if !k.isGlobal && plainWord().MatchString(region) {
		text += " --region " + region
	}
	return "aws " + text + " --output json"
}

var notInFileName = pattern.Lazy(`[^\w.]+`)

// commands returns the exports of a kind as lines for a shell, each of which writes its own file in a directory.
func (k *kind) commands(dir, region, id string) (lines []string) {
	for _, e := range k.exports {
		command := e.command(k, region, id)
		if command == "" {
			continue
		}
		parts := []string{region, e.file}
		if command != e.command(k, region, "") {
			_, _, resource := splitARN(id)
			parts = append(parts, cmp.Or(resource, id))
		}
		if k.isGlobal || k.isNetwork && len(parts) > 2 {
			parts = parts[1:]
		}
		name := strings.Trim(notInFileName().ReplaceAllString(strings.Join(parts, "-"), "-"), "-")
		lines = append(lines, command+" > "+path.Join(dir, name+".json"))
	}
	return lines
}

// exportNetwork returns the read-only commands that write the network around EC2 resources to files in dir. If ids
// contains the IDs of VPCs, the commands export those VPCs. Otherwise they export the region, because the ID of an
// endpoint or a subnet does not show its VPC. An empty region stands for the AWS CLI's default.
func exportNetwork(dir, region string, ids ...string) (lines []string) {
	vpcIDs := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return ec2kind.VPC.Check(id) != nil })
	if len(vpcIDs) == 0 {
		vpcIDs = []string{""}
	}
	for _, id := range vpcIDs {
		for _, k := range kinds {
			if k.isNetwork {
				lines = appendNew(lines, k.commands(dir, region, id)...)
			}
		}
	}
	return lines
}

func appendNew[T comparable](list []T, more ...T) []T {
	for _, value := range more {
		if !slices.Contains(list, value) {
			list = append(list, value)
		}
	}
	return list
}
