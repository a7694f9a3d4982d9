package measure

// Spread summarizes the readings of one figure in one run. It keeps both extremes, because either can be the worse one.
type Spread struct {
	Lowest  float64 `json:"lowest"`
	Highest float64 `json:"highest"`
	// Calm is the reading without a fault, or else the first reading.
	Calm float64 `json:"calm"`
}

// SpreadOf returns the spread of a single reading.
func SpreadOf(value float64) Spread { return Spread{Lowest: value, Highest: value, Calm: value} }

// With adds later readings.
func (s Spread) With(later Spread) Spread {
	s.Lowest = min(s.Lowest, later.Lowest)
	s.Highest = max(s.Highest, later.Highest)
	return s
}

// Dips reports whether the figure has fallen further than it has risen.
func (s Spread) Dips() bool { return s.Calm-s.Lowest > s.Highest-s.Calm }

// Worst returns the reading that stands for the run. If a fall may be worse, that is the reading farthest from Calm.
func (s Spread) Worst(mayFallBeWorse bool) float64 {
	if mayFallBeWorse && s.Dips() {
		return s.Lowest
	}
	return s.Highest
}
