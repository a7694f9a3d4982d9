package console

import "github.com/posternhq/postern/controlplane/diagnose/access"

// mapVerdict presents a verdict.
type mapVerdict struct {
	// Label is the verdict in a table's cell, and Headline is the verdict above the map.
	Label, Headline string
	// Class is "good", "warn" or "bad".
	Class string
}

var verdicts = map[access.Verdict]mapVerdict{
	access.Allowed:          {"Allowed", "The request is allowed", "good"},
	access.BackendUnchecked: {"Backend not checked", "The API accepts the request. Its backend was not checked", "warn"},
	access.Partial:          {"Partly allowed", "Some requests get through, and others are stopped", "warn"},
	access.Unknown:          {"Unknown", "The result is unknown, because not every edge could be asked", "warn"},
	access.Unchecked:        {"Not checked", "The request could not be checked completely", "warn"},
	access.FailsOnAWS:       {"Fails on AWS", "The request passes here, but would fail on AWS", "warn"},
	access.NeedsCredentials: {"Needs credentials", "The request reaches the API, but lacks credentials", "warn"},
	access.BackendFails:     {"Backend fails", "The API accepts the request, but cannot reach its backend", "bad"},
	access.Blocked:          {"Blocked", "The request is blocked", "bad"},
	access.Undeployed:       {"Not deployed", "The API has no stage, so it cannot be called", "bad"},
	access.Possible:         {Label: "May be allowed", Class: "warn"},
	access.PartlyChecked:    {Label: "Partly checked", Class: "warn"},
}
