// Package edgehealth defines how a DNS server asks an edge for its health. The request goes to the edge's admin listener,
// so that DNS follows health without a control plane.
package edgehealth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/outage"
)

// Path is the path of the report at an edge's admin listener.
const Path = "/serving"

// Report is the response of a running edge.
type Report struct {
	Edge string `json:"edge"`
	// Unhealthy lists the targets of load balancers that have failed the edge's health checks.
	Unhealthy []Target `json:"unhealthy_targets,omitempty"`
	// Healthy lists the targets that have passed them. A new target is in neither list.
	Healthy []Target `json:"healthy_targets,omitempty"`
	// Unsettled lists the ARNs of the target groups in which further checks may change a target's state.
	Unsettled []string `json:"unsettled_target_groups,omitempty"`
	// Outages is the Fingerprint of the outages that the edge knows.
	Outages string `json:"outages,omitempty"`
}

// Fingerprint returns a string that is equal for equal sets of outages.
func Fingerprint(outages outage.List) string {
	var faults []string
	for _, o := range outages {
		faults = append(faults, o.GetFault())
	}
	slices.Sort(faults)
	return strings.Join(faults, "; ")
}

// Target identifies a target of a load balancer.
type Target struct {
	Group   string `json:"target_group_arn"`
	Address string `json:"address"`
	Port    uint32 `json:"port"`
}

// Handler serves the reports that the function returns.
func Handler(report func() Report) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		// An error means that the DNS server has gone.
		_ = json.NewEncoder(w).Encode(report())
	})
}

// ErrUnknown means that an edge cannot be asked, which says nothing about its health.
var ErrUnknown = errors.New("the edge does not report its health")

// client ignores the environment's proxy, because an edge reports only to callers on its own machine.
var client = &http.Client{Transport: &http.Transport{}}

const maxReportBytes = 16 << 20

// Fetch asks the edge with an ID at an admin address. Any error but ErrUnknown means that the edge does not respond.
func Fetch(ctx context.Context, id, address string) (Report, error) {
	if address == "" {
		return Report{}, ErrUnknown
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+Path, nil)
	if err != nil {
		return Report{}, ErrUnknown
	}
	response, err := client.Do(request)
	if err != nil {
		return Report{}, fmt.Errorf("ask %s for its health: %w", id, err)
	}
	defer response.Body.Close()
	var report Report
	if json.NewDecoder(io.LimitReader(response.Body, maxReportBytes)).Decode(&report) != nil || report.Edge != id {
		// Another program has this address here, so the edge is on another machine.
		return Report{}, ErrUnknown
	}
	return report, nil
}
