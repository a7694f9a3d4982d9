package dnstest

import (
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Fault is an injected DNS failure, for a name, a zone, an authority, or everything. dns-lost, dns-reorder
// and dns-lag affect the changes that are committed while the fault is active, and continue to affect them
// after it ends. dns-down and dns-servfail determine how authorities answer while the fault is active.
type Fault struct {
	// Kind is dns-lost, dns-reorder, dns-lag, dns-down or dns-servfail.
	Kind string
	// Name selects one name, Zone a name and all names below it. By default, all
	// names are affected.
	Name, Zone string
	// Place selects an authority. By default, all are affected.
	Place Place
	// Lag is the delay that dns-lag adds to changes.
	Lag time.Duration
	// For is how long the fault is in force. 0 means until it is cleared.
	For time.Duration
}

// Fault sets a fault. It replaces a fault of the same kind and target.
func (l *Lab) Fault(f Fault) { l.failOnError(l.setFault(f)) }

func (l *Lab) setFault(f Fault) error {
	m := &statev1.DnsFault{Kind: f.Kind, Place: string(f.Place), Lag: int64(f.Lag)}
	for _, n := range []struct {
		text string
		into *string
	}{{f.Name, &m.Name}, {f.Zone, &m.Zone}} {
		if n.text == "" {
			continue
		}
		name, err := absoluteName(n.text, ".")
		if err != nil {
			return err
		}
		*n.into = name
	}
	if err := propagation.CheckFault(m); err != nil {
		return err
	}
	if propagation.IsDegradation(m) {
		return fmt.Errorf("fault %s needs real time or chance, which a lab does not have; use package posterntest", m.GetKind())
	}
	if !propagation.AffectsDNS(m) {
		return fmt.Errorf("fault %s affects interfaces of endpoints, which a lab does not have", m.GetKind())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	m.Id, m.SetAt = propagation.FaultID(m), l.dnsTimeLocked().UnixNano()
	if f.For > 0 {
		m.EndsAt = l.dnsTimeLocked().Add(f.For).UnixNano()
	}
	sameID := func(other *statev1.DnsFault) bool { return other.GetId() == m.GetId() }
	faults := slices.DeleteFunc(slices.Clone(l.settings.GetFaults()), sameID)
	l.settings.Faults = append(faults, m)
	return l.installLocked(encodeResource("settings", l.settings))
}

// ClearFaults ends all faults. It does not undo their effects on changes.
func (l *Lab) ClearFaults() { l.failOnError(l.clearFaults()) }

func (l *Lab) clearFaults() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settings.Faults = nil
	return l.installLocked(encodeResource("settings", l.settings))
}
