package fis

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// memberPattern matches a list that begins with a process of a cluster, or with a selector of processes.
var memberPattern = pattern.Lazy(`^((n|edge|dns)\d+|leader|followers?|majority|minority|nodes|edges|dns|all|az \S+|edges of \S+)\s*(,|$)`)

// namesMembers reports whether the user has mapped a target to processes of the cluster.
func namesMembers(text string) bool { return memberPattern().MatchString(text) }

// resourcesOf returns the resources that a template's target selects, or their availability zones. The user's mapping
// takes precedence. Import does not read the cluster, so the user must name the resources behind tags.
func (i *importer) resourcesOf(name string, asZones bool) ([]string, error) {
	if given := i.targets[name]; given != "" {
		return strings.FieldsFunc(given, func(r rune) bool { return r == ',' || r == ' ' }), nil
	}
	target := i.root.Get("targets").Get(name)
	if target == nil {
		return nil, errors.New("it names no target of the template")
	}
	mode := cmp.Or(textOf(target.Get("selectionMode")), "ALL")
	if asZones {
		zones := zonesOf(target)
		if len(zones) == 0 {
			return nil, fmt.Errorf("the zone of its subnets is unknown; name the zone with --target %s=ZONE", name)
		}
		i.reportUnsupported(target, "target "+name, "%s of its subnets became everything in %s", mode, strings.Join(zones, " and "))
		return zones, nil
	}
	var ids []string
	for _, arn := range itemsOf(target.Get("resourceArns")) {
		ids = append(ids, resourceID(arn.Text))
	}
	if len(ids) == 0 || target.Get("filters") != nil {
		return nil, fmt.Errorf("only AWS can tell which resources are %s of the target %s; name them with --target %[2]s=ID,ID", mode, name)
	}
	if selected := selectedCount(mode, len(ids)); selected < len(ids) {
		ids = ids[:selected]
		i.reportUnsupported(target, "target "+name, "%s became %s; choose others with --target %s=ID,ID", mode, strings.Join(ids, ","), name)
	}
	return ids, nil
}

// zonesOf returns the availability zones by which a target is filtered.
func zonesOf(target *document.Value) []string {
	var zones []string
	for _, filter := range itemsOf(target.Get("filters")) {
		if strings.HasSuffix(textOf(filter.Get("path")), "AvailabilityZone") {
			for _, zone := range itemsOf(filter.Get("values")) {
				zones = append(zones, zone.Text)
			}
		}
	}
	if zone := textOf(target.Get("parameters").Get("availabilityZoneIdentifier")); zone != "" {
		zones = append(zones, zone)
	}
	return zones
}

// resourceID returns the ID in an ARN, or the name of a function. The account of a template is seldom that of a test.
func resourceID(arn string) string {
	if _, function, found := strings.Cut(arn, ":function:"); found {
		name, _, _ := strings.Cut(function, ":")
		return name
	}
	return arn[strings.LastIndexByte(arn, '/')+1:]
}

var selectionModePattern = pattern.Lazy(`^(COUNT|PERCENT)\((\d+)\)$`)

// selectedCount returns how many resources a selection mode chooses among a number of them.
func selectedCount(mode string, among int) int {
	m := selectionModePattern().FindStringSubmatch(mode)
	if m == nil {
		return among
	}
	n, _ := strconv.Atoi(m[2])
	if m[1] == "PERCENT" {
		n = among * min(n, 100) / 100
	}
	return max(1, min(n, among))
}
