// Package fis converts experiment templates of AWS Fault Injection Service to experiments for a Postern
// cluster.
//
// The actions of a template disturb AWS instances, tasks, volumes and networks. Import converts each action
// that has an equivalent Postern fault, and reports the rest. It preserves the template's timing and order.
// Import is a pure function.
package fis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// maxBytes limits the size of a template. It is several times AWS's limit.
const maxBytes = 1 << 20

// Omission describes a part of an AWS FIS template that Import left out or only approximated, because Postern
// has no exact equivalent.
type Omission struct {
	Line   int    `json:"line"`
	Part   string `json:"part"`
	Reason string `json:"reason"`
}

// action is an action of the template, with its start and end times in the experiment.
type action struct {
	name, id   string
	at         *document.Value
	duration   time.Duration
	startAfter []string
	start      time.Duration
	scheduled  bool
	// provider is empty if the action has no equivalent.
	provider string
}

// Import reads a template and returns the text of an experiment. targets maps the name of a template's
// target to members of the cluster.
func Import(text []byte, targets map[string]string) (experiment []byte, left []Omission, err error) {
	root, err := document.Parse(text, maxBytes)
	if err != nil {
		return nil, nil, err
	}
	// The AWS CLI wraps the template in this key.
	if inner := root.Get("experimentTemplate"); inner != nil {
		root = inner
	}
	actions := root.Get("actions")
	if actions == nil || actions.Kind != document.Map || len(actions.Fields) == 0 {
		return nil, nil, root.Errorf("not a template of AWS Fault Injection Service: it has no actions")
	}
	for name := range targets {
		if root.Get("targets").Get(name) == nil {
			return nil, nil, root.Errorf("the template has no target %q", name)
		}
	}
	i := importer{root: root, targets: targets, left: []Omission{}, reportedTargets: map[string]bool{}}
	all := map[string]*action{}
	var order []*action
	var lacks []string
	faults := 0
	for _, f := range actions.Fields {
		a := i.convertAction(f)
		all[a.name] = a
		order = append(order, a)
		switch {
		case a.provider == "":
			lacks = append(lacks, a.id)
		case a.id != waitActionID:
			faults++
		}
	}
	if faults == 0 && len(lacks) > 0 {
		return nil, nil, actions.Errorf("no action of the template has an equivalent in a Postern cluster: %s", strings.Join(lacks, ", "))
	}
	for _, a := range order {
		if err := computeStartTime(a, all, nil); err != nil {
			return nil, nil, err
		}
	}
	slices.SortStableFunc(order, func(a, b *action) int { return cmp.Compare(a.start, b.start) })
	i.reportStopConditions()
	return i.formatExperiment(order), i.left, nil
}

// computeStartTime sets the start of an action to the time at which all its predecessors have ended.
func computeStartTime(a *action, all map[string]*action, on []string) error {
	if a.scheduled {
		return nil
	}
	if slices.Contains(on, a.name) {
		return a.at.Errorf("the actions %s wait for each other", strings.Join(on, ", "))
	}
	for _, name := range a.startAfter {
		before := all[name]
		if before == nil {
			return a.at.Errorf("startAfter: there is no action %q", name)
		}
		if err := computeStartTime(before, all, append(on, a.name)); err != nil {
			return err
		}
		a.start = max(a.start, before.start+before.duration)
	}
	a.scheduled = true
	return nil
}

type importer struct {
	root    *document.Value
	targets map[string]string
	left    []Omission
	// reportedTargets contains the template's targets that already have an entry in left, so that each is reported
	// once.
	reportedTargets map[string]bool
}

func (i *importer) reportUnsupported(at *document.Value, part, reason string, args ...any) {
	i.left = append(i.left, Omission{at.Line, part, fmt.Sprintf(reason, args...)})
}

func textOf(v *document.Value) string {
	if v == nil {
		return ""
	}
	return v.Text
}

// waitActionID is the action that does nothing for some time.
const waitActionID = "aws:fis:wait"

// defaultDuration is the duration of an action that specifies none, such as terminating an instance.
const defaultDuration = 10 * time.Second

var isoDurationPattern = pattern.Lazy(`^PT(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?$`)

func parseISODuration(text string) (time.Duration, bool) {
	m := isoDurationPattern().FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	var d time.Duration
	for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second} {
		n, _ := strconv.Atoi("0" + m[i+1])
		d += time.Duration(n) * unit
	}
	return d, d > 0
}

func (i *importer) convertAction(f document.Field) *action {
	v := f.Value
	a := &action{name: f.Key, id: textOf(v.Get("actionId")), at: f.At, duration: defaultDuration}
	for _, after := range itemsOf(v.Get("startAfter")) {
		a.startAfter = append(a.startAfter, after.Text)
	}
	given := map[string]string{}
	if p := v.Get("parameters"); p != nil {
		for _, f := range p.Fields {
			given[f.Key] = f.Value.Text
		}
	}
	id := a.id
	if document := given["documentArn"]; document != "" {
		id += " " + document[strings.LastIndexByte(document, '/')+1:]
		i.flattenDocumentParameters(given)
	}
	// take returns a parameter's value and removes it from given. It ignores case, because FIS actions
	// capitalize the same parameter differently. Parameters that are never taken are reported as
	// unsupported.
	take := func(name string) string {
		for key, value := range given {
			if strings.EqualFold(key, name) {
				delete(given, key)
				return value
			}
		}
		return ""
	}
	lasts := false
	for _, key := range []string{"duration", "startInstancesAfterDuration", "DurationSeconds"} {
		text := take(key)
		if s, err := strconv.Atoi(text); err == nil {
			text = fmt.Sprintf("PT%dS", s)
		}
		if d, ok := parseISODuration(text); ok {
			a.duration, lasts = d, true
		} else if text != "" {
			i.reportUnsupported(f.Value, "action "+a.name, "%s %s is no time such as PT5M: it lasts %v", key, text, a.duration)
		}
	}
	if id == waitActionID {
		a.provider = "postern, cluster: start all}\n  dry: true # it only waits"
		return a
	}
	row, known := faultMappings[id]
	if !known {
		i.reportUnsupported(f.Value, "action "+a.name, "left out, because %s has no counterpart in a Postern cluster", id)
		return a
	}
	words := strings.ReplaceAll(row.fault, "TARGET", i.resolveTarget(v, row.defaultTarget))
	for key, value := range row.defaults {
		words = strings.ReplaceAll(words, key, cmp.Or(strings.TrimSuffix(take(key), "%"), value))
	}
	if len(given) > 0 {
		i.reportUnsupported(f.Value, "action "+a.name, "without %s", strings.Join(slices.Sorted(maps.Keys(given)), ", "))
	}
	if operation, ok := strings.CutPrefix(words, "cluster "); ok {
		// The operation is quoted, because it can contain commas.
		a.provider = fmt.Sprintf("postern, cluster: %q}", operation)
		return a
	}
	parsed, err := fault.Parse(words)
	if err != nil {
		i.reportUnsupported(f.Value, "action "+a.name, "left out: %v", err)
		return a
	}
	a.provider = fmt.Sprintf("postern, fault: %q, for: %v}", parsed.String(), a.duration)
	// Without a duration, stopped instances stay stopped, so leave out "for". The fault then lasts until
	// the experiment's rollbacks.
	if a.id == "aws:ec2:stop-instances" && !lasts {
		a.provider = fmt.Sprintf("postern, fault: %q}", parsed.String())
	}
	return a
}

// flattenDocumentParameters flattens the parameters of an action that runs a Systems Manager document: it removes the
// keys that refer to the document from given, and adds the document's own parameters.
func (i *importer) flattenDocumentParameters(given map[string]string) {
	v, err := document.Parse([]byte(given["documentParameters"]), maxBytes)
	for _, key := range []string{"documentArn", "documentVersion", "documentParameters"} {
		delete(given, key)
	}
	if err != nil {
		return
	}
	for _, f := range v.Fields {
		value := f.Value
		if len(value.Items) > 0 {
			value = value.Items[0]
		}
		if f.Key != "InstallDependencies" {
			given[f.Key] = value.Text
		}
	}
}

func itemsOf(v *document.Value) []*document.Value {
	if v == nil {
		return nil
	}
	return v.Items
}

// clusterSize is the default number of nodes in a cluster.
const clusterSize = 3

// resolveTarget returns the cluster members, such as "follower", that stand in for the AWS resources that an
// action targets. The user's mapping in i.targets takes precedence. Without a mapping, resolveTarget starts from
// the default members in usual, applies the template's filters and selection mode, and adds a note about
// its choice to i.left.
func (i *importer) resolveTarget(v *document.Value, usual string) string {
	names := v.Get("targets")
	if names == nil || len(names.Fields) == 0 {
		return usual
	}
	name := names.Fields[0].Value.Text
	if given := i.targets[name]; given != "" {
		return given
	}
	t := i.root.Get("targets").Get(name)
	members := usual
	if usual == "follower" {
		members = []string{"follower", "followers", "nodes"}[selectedNodeCount(t)-1]
	}
	var by []string
	for _, key := range []string{"resourceArns", "resourceTags", "parameters"} {
		if t.Get(key) != nil {
			by = append(by, key)
		}
	}
	for _, filter := range itemsOf(t.Get("filters")) {
		zones := itemsOf(filter.Get("values"))
		if strings.HasSuffix(textOf(filter.Get("path")), "AvailabilityZone") && len(zones) > 0 && zones[0].Text != "" {
			members = "az " + zones[0].Text[len(zones[0].Text)-1:]
			for _, other := range zones[1:] {
				by = append(by, "the zone "+other.Text)
			}
			continue
		}
		by = append(by, "the filter "+textOf(filter.Get("path")))
	}
	if !i.reportedTargets[name] && t != nil {
		i.reportedTargets[name] = true
		i.reportUnsupported(t, "target "+name, "%s became %q, whatever its %s; choose others by --target %s=MEMBERS",
			cmp.Or(textOf(t.Get("selectionMode")), "ALL"), members, cmp.Or(strings.Join(by, " and "), "resources"), name)
	}
	return members
}

var selectionModePattern = pattern.Lazy(`^(COUNT|PERCENT)\((\d+)\)$`)

// selectedNodeCount returns the number of cluster nodes that correspond to a template's target, based on its
// resource ARNs and selection mode.
func selectedNodeCount(target *document.Value) int {
	of := clusterSize
	if named := len(itemsOf(target.Get("resourceArns"))); named > 0 {
		of = named
	}
	n := of
	if m := selectionModePattern().FindStringSubmatch(textOf(target.Get("selectionMode"))); m != nil {
		if n, _ = strconv.Atoi(m[2]); m[1] == "PERCENT" {
			n = of * min(n, 100) / 100
		}
	}
	return max(1, min(n, clusterSize))
}

// reportStopConditions reports the template's stop conditions, which are alarms that a Postern cluster lacks.
func (i *importer) reportStopConditions() {
	for _, stop := range itemsOf(i.root.Get("stopConditions")) {
		if source := textOf(stop.Get("source")); source != "none" {
			i.reportUnsupported(stop, "stop condition",
				"%s %s: write what must hold as a probe of a safeguard, which stops the experiment (docs/reference/experiments.md)",
				source, textOf(stop.Get("value")))
		}
	}
}

func (i *importer) formatExperiment(order []*action) []byte {
	var b strings.Builder
	description := textOf(i.root.Get("description"))
	fmt.Fprintf(&b, "title: %q\n", cmp.Or(description, "An experiment of AWS Fault Injection Service"))
	fmt.Fprintf(&b, "description: %q\n", "Imported from a template of AWS Fault Injection Service.")
	b.WriteString("runtime:\n  hypothesis: {strategy: continuously, fail_fast: true}\nmethod:\n")
	var now, end time.Duration
	for _, a := range order {
		end = max(end, a.start+a.duration)
	}
	order = slices.DeleteFunc(order, func(a *action) bool { return a.provider == "" })
	for n, a := range order {
		pauses := fmt.Sprintf("before: %g", (a.start - now).Seconds())
		if now = a.start; n == len(order)-1 {
			pauses += fmt.Sprintf(", after: %g", (end - now).Seconds())
		}
		fmt.Fprintf(&b, "- type: action\n  name: %q\n  pauses: {%s}\n  provider: {type: %s\n", a.name, pauses, a.provider)
	}
	return []byte(b.String())
}

// faultMapping maps one FIS action to a Postern fault. In the fault's text, TARGET stands for the targeted members,
// by default defaultTarget. Other capitalized words stand for the action's parameters, whose default values are in
// defaults.
type faultMapping struct {
	fault         string
	defaultTarget string
	defaults      map[string]string
}

var (
	kill    = faultMapping{fault: "process TARGET kill", defaultTarget: "follower"}
	latency = faultMapping{
		fault:         "links TARGET all delay DelayMillisecondsms",
		defaultTarget: "follower",
		defaults:      map[string]string{"DelayMilliseconds": "200"},
	}
	loss = faultMapping{
		fault:         "links TARGET all loss LossPercent%",
		defaultTarget: "follower",
		defaults:      map[string]string{"LossPercent": "7"},
	}
	blackhole = faultMapping{fault: "links TARGET all blackhole", defaultTarget: "follower"}
	slowDisk  = faultMapping{fault: "disk TARGET slow 50ms", defaultTarget: "follower"}
)

var faultMappings = map[string]faultMapping{
	"aws:ec2:stop-instances":                kill,
	"aws:ec2:terminate-instances":           kill,
	"aws:ec2:reboot-instances":              {fault: "cluster restart TARGET", defaultTarget: "follower"},
	"aws:ecs:stop-task":                     kill,
	"aws:ecs:task-kill-process":             kill,
	"aws:ecs:drain-container-instances":     {fault: "cluster restart TARGET", defaultTarget: "follower"},
	"aws:eks:pod-delete":                    kill,
	"aws:eks:terminate-nodegroup-instances": kill,
	"aws:rds:failover-db-cluster":           {fault: "process TARGET kill", defaultTarget: "leader"},
	"aws:rds:reboot-db-instances":           {fault: "cluster restart TARGET", defaultTarget: "leader"},
	"aws:network:disrupt-connectivity":      {fault: "links TARGET all cut", defaultTarget: "follower"},
	"aws:network:disrupt-vpc-endpoint":      {fault: "links clients TARGET cut", defaultTarget: "edges"},
	"aws:ecs:task-network-latency":          latency,
	"aws:eks:pod-network-latency":           latency,
	"aws:ecs:task-network-packet-loss":      loss,
	"aws:eks:pod-network-packet-loss":       loss,
	"aws:ecs:task-network-blackhole-port":   blackhole,
	"aws:eks:pod-network-blackhole-port":    blackhole,
	"aws:ecs:task-io-stress":                slowDisk,
	"aws:eks:pod-io-stress":                 slowDisk,
	"aws:ebs:pause-volume-io":               {fault: "disk TARGET hang", defaultTarget: "follower"},
	"aws:ebs:volume-io-latency": {
		fault:         "disk TARGET slow ReadIOLatencyMillisecondsms",
		defaultTarget: "follower",
		defaults:      map[string]string{"ReadIOLatencyMilliseconds": "50"},
	},

	"aws:ssm:send-command AWSFIS-Run-Kill-Process":            kill,
	"aws:ssm:send-command AWSFIS-Run-Network-Latency":         latency,
	"aws:ssm:send-command AWSFIS-Run-Network-Latency-Sources": latency,
	"aws:ssm:send-command AWSFIS-Run-Network-Packet-Loss":     loss,
	"aws:ssm:send-command AWSFIS-Run-Network-Blackhole-Port":  blackhole,
	"aws:ssm:send-command AWSFIS-Run-IO-Stress":               slowDisk,
	"aws:ssm:send-command AWSFIS-Run-Disk-Fill":               {fault: "disk TARGET full", defaultTarget: "follower"},
}
