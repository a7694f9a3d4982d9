// Package fis converts experiment templates of AWS Fault Injection Service to experiments for a Postern
// cluster.
//
// The actions of a template disturb AWS instances, functions and networks. Import converts each action that has an
// equivalent outage, and reports the rest. If the user names processes of the cluster as a target, the action becomes a
// fault of these processes instead. Import preserves the template's timing and order.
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
	// providers holds a provider for each resource that the action affects. It is empty if the action has no equivalent.
	providers []string
}

// Import reads a template and returns the text of an experiment. targets maps the name of a template's
// target to resources, or to members of the cluster.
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
	i := importer{root: root, targets: targets, left: []Omission{}}
	all := map[string]*action{}
	var order []*action
	lacking := false
	faults := 0
	for _, f := range actions.Fields {
		a := i.convertAction(f)
		all[a.name] = a
		order = append(order, a)
		switch {
		case len(a.providers) == 0:
			lacking = true
		case a.id != waitActionID:
			faults++
		}
	}
	if faults == 0 && lacking {
		var reasons []string
		for _, o := range i.left {
			reasons = append(reasons, "\n"+o.Part+": "+o.Reason)
		}
		return nil, nil, actions.Errorf("no action of the template can be imported:%s", strings.Join(reasons, ""))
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
			i.reportUnsupported(f.Value, "action "+a.name, "%s %s is not a duration such as PT5M: it lasts %v", key, text, a.duration)
		}
	}
	if id == waitActionID {
		a.providers = []string{"postern, cluster: start all}\n  dry: true # it only waits"}
		return a
	}
	faults, err := i.faultsOf(id, v, take)
	if err != nil {
		i.reportUnsupported(f.Value, "action "+a.name, "left out, because %v", err)
		return a
	}
	if len(given) > 0 {
		i.reportUnsupported(f.Value, "action "+a.name, "without %s", strings.Join(slices.Sorted(maps.Keys(given)), ", "))
	}
	for _, words := range faults {
		if operation, ok := strings.CutPrefix(words, "cluster "); ok {
			// The operation is quoted, because it can contain commas.
			a.providers = append(a.providers, fmt.Sprintf("postern, cluster: %q}", operation))
			continue
		}
		parsed, err := fault.Parse(words)
		switch {
		case err != nil:
			i.reportUnsupported(f.Value, "action "+a.name, "left out: %v", err)
		case a.id == "aws:ec2:stop-instances" && !lasts, a.id == "aws:ec2:terminate-instances" && parsed.IsOutage():
			// The instances do not come back, so the fault lasts until the experiment's rollbacks.
			a.providers = append(a.providers, fmt.Sprintf("postern, fault: %q}", parsed.String()))
		default:
			a.providers = append(a.providers, fmt.Sprintf("postern, fault: %q, for: %v}", parsed.String(), a.duration))
		}
	}
	return a
}

// faultsOf returns the texts of the faults for an action with an ID. take returns one of the action's parameters.
func (i *importer) faultsOf(id string, action *document.Value, take func(name string) string) ([]string, error) {
	var target string
	if names := action.Get("targets"); names != nil && len(names.Fields) > 0 {
		target = names.Fields[0].Value.Text
	}
	if effect, known := callEffects[id]; known {
		i.reportUnsupported(action, "target "+target, "the fault affects the calls of all callers, and not only those of this role")
		return callFaults(effect, take), nil
	}
	if members := i.targets[target]; namesMembers(members) {
		mapping, known := processMappings[id]
		if !known {
			return nil, fmt.Errorf("%s has no counterpart for the processes %s", id, members)
		}
		return mapping.faults([]string{members}, take), nil
	}
	mapping, known := outageMappings[id]
	if !known {
		return nil, fmt.Errorf("%s has no equivalent among Postern's outages", id)
	}
	if id == disruptConnectivity {
		if scope := take("scope"); scope != "all" {
			return nil, fmt.Errorf("the scope %q has no equivalent; only the scope all takes a zone down", scope)
		}
	}
	resources, err := i.resourcesOf(target, id == disruptConnectivity)
	return mapping.faults(resources, take), err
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
	order = slices.DeleteFunc(order, func(a *action) bool { return len(a.providers) == 0 })
	for n, a := range order {
		for k, provider := range a.providers {
			pauses := fmt.Sprintf("before: %g", (a.start - now).Seconds())
			if now = a.start; n == len(order)-1 && k == len(a.providers)-1 {
				pauses += fmt.Sprintf(", after: %g", (end - now).Seconds())
			}
			name := a.name
			if len(a.providers) > 1 {
				name += fmt.Sprintf(" (%d)", k+1)
			}
			fmt.Fprintf(&b, "- type: action\n  name: %q\n  pauses: {%s}\n  provider: {type: %s\n", name, pauses, provider)
		}
	}
	return []byte(b.String())
}
