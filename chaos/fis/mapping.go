package fis

import (
	"cmp"
	"strings"
)

// faultMapping maps one FIS action to a Postern fault. In the fault's text, TARGET stands for what is affected. Other
// capitalized words stand for the action's parameters, whose default values are in defaults.
type faultMapping struct {
	fault    string
	defaults map[string]string
}

// faults returns the text of a fault for each target. take returns one of the action's parameters.
func (m faultMapping) faults(targets []string, take func(name string) string) []string {
	words := m.fault
	for key, value := range m.defaults {
		words = strings.ReplaceAll(words, key, cmp.Or(strings.TrimSuffix(take(key), "%"), value))
	}
	var faults []string
	for _, target := range targets {
		faults = append(faults, strings.ReplaceAll(words, "TARGET", target))
	}
	return faults
}

const disruptConnectivity = "aws:network:disrupt-connectivity"

var (
	targetDown = faultMapping{fault: "target TARGET down"}
	targetSlow = faultMapping{fault: "target TARGET slow DelayMillisecondsms", defaults: map[string]string{"DelayMilliseconds": "200"}}
)

// outageMappings holds the actions that do to a user's resources what an outage does.
var outageMappings = map[string]faultMapping{
	disruptConnectivity:                {fault: "zone TARGET down"},
	"aws:network:disrupt-vpc-endpoint": {fault: "endpoint TARGET down"},
	"aws:ec2:stop-instances":           targetDown,
	"aws:ec2:terminate-instances":      targetDown,
	"aws:ec2:reboot-instances":         targetDown,

	"aws:ssm:send-command AWSFIS-Run-Network-Latency": targetSlow,
	"aws:lambda:invocation-add-delay": {
		fault:    "function TARGET slow StartupDelayMillisecondsms InvocationPercentage%",
		defaults: map[string]string{"StartupDelayMilliseconds": "1000", "InvocationPercentage": "100"},
	},
	// API Gateway responds with 502 if the function of a proxy integration fails.
	"aws:lambda:invocation-error": {
		fault:    "function TARGET status 502 InvocationPercentage%",
		defaults: map[string]string{"InvocationPercentage": "100"},
	},
	"aws:lambda:invocation-http-integration-response": {
		fault:    "function TARGET status StatusCode InvocationPercentage%",
		defaults: map[string]string{"StatusCode": "500", "InvocationPercentage": "100"},
	},
}

// callEffects holds the effects of the actions that make calls of AWS operations fail.
var callEffects = map[string]string{
	"aws:fis:inject-api-throttle-error":    "throttle",
	"aws:fis:inject-api-internal-error":    "status 500",
	"aws:fis:inject-api-unavailable-error": "status 503",
}

// callFaults returns the text of a fault for each operation of such an action.
func callFaults(effect string, take func(name string) string) []string {
	service := take("service")
	var targets []string
	for operation := range strings.SplitSeq(take("operations"), ",") {
		targets = append(targets, strings.TrimSuffix(service+":"+strings.TrimSpace(operation), ":"))
	}
	mapping := faultMapping{fault: "calls TARGET " + effect + " Percentage%", defaults: map[string]string{"Percentage": "100"}}
	return mapping.faults(targets, take)
}

var (
	kill    = faultMapping{fault: "process TARGET kill"}
	latency = faultMapping{
		fault:    "links TARGET all delay DelayMillisecondsms",
		defaults: map[string]string{"DelayMilliseconds": "200"},
	}
	loss = faultMapping{
		fault:    "links TARGET all loss LossPercent%",
		defaults: map[string]string{"LossPercent": "7"},
	}
	blackhole = faultMapping{fault: "links TARGET all blackhole"}
	slowDisk  = faultMapping{fault: "disk TARGET slow 50ms"}
)

// processMappings applies if the user has named processes of the cluster as the target of an action.
var processMappings = map[string]faultMapping{
	"aws:ec2:stop-instances":                kill,
	"aws:ec2:terminate-instances":           kill,
	"aws:ec2:reboot-instances":              {fault: "cluster restart TARGET"},
	"aws:ecs:stop-task":                     kill,
	"aws:ecs:task-kill-process":             kill,
	"aws:ecs:drain-container-instances":     {fault: "cluster restart TARGET"},
	"aws:eks:pod-delete":                    kill,
	"aws:eks:terminate-nodegroup-instances": kill,
	"aws:rds:failover-db-cluster":           {fault: "process TARGET kill"},
	"aws:rds:reboot-db-instances":           {fault: "cluster restart TARGET"},
	"aws:network:disrupt-connectivity":      {fault: "links TARGET all cut"},
	"aws:network:disrupt-vpc-endpoint":      {fault: "links clients TARGET cut"},
	"aws:ecs:task-network-latency":          latency,
	"aws:eks:pod-network-latency":           latency,
	"aws:ecs:task-network-packet-loss":      loss,
	"aws:eks:pod-network-packet-loss":       loss,
	"aws:ecs:task-network-blackhole-port":   blackhole,
	"aws:eks:pod-network-blackhole-port":    blackhole,
	"aws:ecs:task-io-stress":                slowDisk,
	"aws:eks:pod-io-stress":                 slowDisk,
	"aws:ebs:pause-volume-io":               {fault: "disk TARGET hang"},
	"aws:ebs:volume-io-latency": {
		fault:    "disk TARGET slow ReadIOLatencyMillisecondsms",
		defaults: map[string]string{"ReadIOLatencyMilliseconds": "50"},
	},

	"aws:ssm:send-command AWSFIS-Run-Kill-Process":            kill,
	"aws:ssm:send-command AWSFIS-Run-Network-Latency":         latency,
	"aws:ssm:send-command AWSFIS-Run-Network-Latency-Sources": latency,
	"aws:ssm:send-command AWSFIS-Run-Network-Packet-Loss":     loss,
	"aws:ssm:send-command AWSFIS-Run-Network-Blackhole-Port":  blackhole,
	"aws:ssm:send-command AWSFIS-Run-IO-Stress":               slowDisk,
	"aws:ssm:send-command AWSFIS-Run-Disk-Fill":               {fault: "disk TARGET full"},
}
