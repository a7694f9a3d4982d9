// Package stackreason defines the format of the status reasons in CloudFormation's resources, events and change sets.
//
// AWS's API has no other member for what Postern adds to a status, and stored stacks hold only the reason. The
// prefixes are therefore part of the data format, and must not change. Only this package reads them.
package stackreason

import "strings"

const (
	warningPrefix   = "Warning: "
	skippedPrefix   = "Left out: "
	idlePrefix      = "Without effect in Postern: "
	droppedPrefix   = "Deployed without: "
	abandonedPrefix = "Cannot work in Postern: "
	// AWS's own tools recognize these two reasons of a change set.
	noChanges           = "The submitted information didn't contain changes. Submit different information to create a change set."
	missingExportPrefix = "No export named "
)

// Warning returns the reason that reports a service's warning.
func Warning(text string) string { return warningPrefix + text }

// Skipped returns the reason of a resource that a stack has left out.
func Skipped(why string) string { return skippedPrefix + why }

// Abandoned returns the reason of a resource past whose failure a stack has continued. It cannot be combined with others.
func Abandoned(failure string) string { return abandonedPrefix + failure }

// Idle returns the reason that lists the properties which a stack has not applied.
func Idle(properties []string) string { return idlePrefix + strings.Join(properties, ", ") }

// Dropped returns the reason that lists the properties which would have failed a stack that skips nothing.
func Dropped(properties []string) string { return droppedPrefix + strings.Join(properties, ", ") }

// NoChanges returns the reason of a change set that would change nothing.
func NoChanges() string { return noChanges }

// MissingExport returns the reason of a failure to import a value.
func MissingExport(name string) string { return missingExportPrefix + name + " found" }

// Reason holds the parts of a status reason.
type Reason struct {
	// Text is the reason without its warnings.
	Text string
	// Warning holds the text from the first warning on.
	Warning string
	// Skipped says why the resource was left out. It is empty for other resources.
	Skipped string
	// Abandoned holds the error past which the stack has continued.
	Abandoned string
	// Idle lists the properties that were not applied.
	Idle []string
	// Dropped lists the properties that would have failed a stack that skips nothing.
	Dropped []string

	HasNoChanges bool
	LacksExport  bool
}

// Parse splits a status reason.
func Parse(reason string) Reason {
	if failure, found := strings.CutPrefix(reason, abandonedPrefix); found {
		return Reason{Text: reason, Abandoned: failure}
	}
	r := Reason{
		HasNoChanges: reason == noChanges,
		LacksExport:  strings.HasPrefix(reason, missingExportPrefix),
	}
	r.Text, r.Warning, _ = strings.Cut(reason, warningPrefix)
	r.Text = strings.TrimSpace(r.Text)
	_, r.Skipped, _ = strings.Cut(reason, skippedPrefix)
	r.Idle = listAfter(reason, idlePrefix)
	r.Dropped = listAfter(reason, droppedPrefix)
	return r
}

func listAfter(reason, prefix string) []string {
	_, rest, found := strings.Cut(reason, prefix)
	if !found {
		return nil
	}
	list, _, _ := strings.Cut(rest, ".")
	return strings.Split(list, ", ")
}
