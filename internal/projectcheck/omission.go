package projectcheck

import (
	"slices"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// KindNotDeployed is the kind of the doubt that names an Omission.
const KindNotDeployed = "not-deployed"

// kindNobodyCanCall is also the kind of the finding about an API that has no stage.
const kindNobodyCanCall = "nobody-can-call"

// Effect says how an Omission bears on the rest of a report.
type Effect int

const (
	// Unrelated means that no request passes the missing resource, as with a table.
	Unrelated Effect = iota
	// MayMatter means that a caller or a permission could be missing. Defects remain defects, but say so.
	MayMatter
	// Interrupts means that a part of an API or its network is missing, so that defects become doubts.
	Interrupts
)

// Omission is something that the deployment command has not deployed.
type Omission struct {
	// Subject is the same in every run that fails in the same way.
	Subject    string
	Cause, Fix string
	Effect     Effect
	// IsBystander is set if the deployment has continued without the resource. The omission is then only a note, and has no
	// Effect, unless the cluster finds the resource on the way to an API.
	IsBystander bool
	// StandIn describes the resource to the cluster. It is nil for the resources of stacks.
	StandIn *adminv1.StandIn
}

// AddOmissions adds a finding for each omission, and qualifies the defects that the omissions could have caused. The report
// must already contain the cluster's doubts about the resources on the way to an API.
func (r *Report) AddOmissions(omissions []Omission) {
	var ofCluster []Finding
	var onTheWay []string
	for _, f := range r.Findings {
		if f.Kind == KindNotDeployed {
			ofCluster = append(ofCluster, f)
			onTheWay = append(onTheWay, f.Subject)
		}
	}
	r.affectingAccess = append(r.affectingAccess, onTheWay...)
	worst := Unrelated
	for _, o := range omissions {
		switch {
		case o.IsBystander && !slices.Contains(onTheWay, o.Subject):
			r.add(Finding{Severity: Note, Kind: KindNotDeployed, Subject: o.Subject, Cause: o.Cause})
			continue
		case !o.IsBystander || o.Effect == Interrupts:
			// The omission knows why a part of the way is missing, whereas the cluster knows only its references.
			r.Findings = slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.Subject == o.Subject && slices.Contains(ofCluster, f) })
			r.add(Finding{Severity: Doubt, Kind: KindNotDeployed, Subject: o.Subject, Cause: o.Cause, Fix: o.Fix})
		}
		worst = max(worst, o.Effect)
		if o.Effect != Unrelated {
			r.affectingAccess = append(r.affectingAccess, o.Subject)
		}
		if o.Effect == Interrupts && !o.IsBystander {
			r.failures = append(r.failures, o.Subject)
		}
	}
	for i := range r.Findings {
		f := &r.Findings[i]
		if f.Severity != Fault || worst == Unrelated {
			continue
		}
		f.Cause += " The deployment is incomplete, which may be the cause."
		// A stage is created last, so almost any failure prevents it.
		isOfStage := slices.ContainsFunc(r.Stages, func(s Stage) bool { return s.Name == f.Subject })
		if worst == Interrupts || f.Kind == kindNobodyCanCall && !isOfStage {
			f.Severity = Doubt
			f.Fix = "Complete the deployment first. If this finding remains: " + f.Fix
		}
	}
	r.sortFindings()
}

func (r *Report) hasOmissions() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Kind == KindNotDeployed })
}

// nameInAdvice returns the entry for --accept that the conclusion suggests. It names the subject of an omission, so
// that a later, different failure is reported.
func nameInAdvice(f Finding) string {
	if f.Kind == KindNotDeployed {
		return f.Kind + ":" + f.Subject
	}
	return f.Kind
}
