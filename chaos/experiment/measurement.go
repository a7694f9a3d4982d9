package experiment

import "math"

// Measurement is a number that a probe's program has printed, or that a server has returned.
type Measurement struct {
	Value float64
	// IsIncidental is true if the probe's tolerance judges something else, such as the exit code.
	IsIncidental bool
	// HasFloor is true if the tolerance rejects zero, so that a lower value may be worse.
	HasFloor bool
	// HasCeiling is true if the tolerance says that lower is better: its range begins at 0, and ends well above the value. A
	// success rate of 99 in a range up to 100 has no ceiling.
	HasCeiling bool
}

// nearlyFull is the part of a range above which a healthy value is unlikely to have a ceiling.
const nearlyFull = 0.9

// maxMeasurement keeps the sums and differences of measurements finite.
const maxMeasurement = 1e100

// MayMeasure reports whether the activity is one of the user's probes, and can return a Measurement. A probe that fetches a setting
// does not count, because its value may be a secret.
func (a *Activity) MayMeasure() bool {
	return !a.Action && a.Provider.Postern == nil && (a.hasRangeOnOutput() || a.Provider.Process != nil && a.Setting == "")
}

func (a *Activity) hasRangeOnOutput() bool {
	t := a.Tolerance
	return t != nil && t.Kind == "range" && t.Target != "" && t.Target != "status"
}

// MeasurementIn returns the number in the activity's result, or nil.
func (a *Activity) MeasurementIn(result any) *Measurement {
	part := "stdout"
	m := Measurement{IsIncidental: a.Tolerance != nil}
	if a.hasRangeOnOutput() {
		part = a.Tolerance.Target
		m = Measurement{HasFloor: a.Tolerance.Low > 0}
	}
	parts, _ := result.(map[string]any)
	value, isNumber := asNumber(parts[part])
	if isNumber && math.Abs(value) < maxMeasurement && a.MayMeasure() && checkProbeOutputUsable(result, part, false) == nil {
		m.Value = value
		m.HasCeiling = a.hasRangeOnOutput() && !m.HasFloor && value < nearlyFull*a.Tolerance.High
		return &m
	}
	return nil
}
