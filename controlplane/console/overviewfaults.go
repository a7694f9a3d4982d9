package console

import (
	"time"

	"github.com/posternhq/postern/internal/display/progress"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// leastBandWidth keeps a short outage visible.
const leastBandWidth = 2

// faultBand marks the time of an outage on the chart of requests.
type faultBand struct {
	X, Width    float64
	Fault, When string
}

func newFaultBands(periods []*edgev1.OutagePeriod, now time.Time) []faultBand {
	const chartWidth = trafficBars * barWidth
	origin := time.Unix((now.Unix()/barSeconds-trafficBars+1)*barSeconds, 0)
	position := func(t time.Time) float64 { return min(max(t.Sub(origin).Seconds()*barWidth/barSeconds, 0), chartWidth) }
	var bands []faultBand
	for _, p := range periods {
		start := time.Unix(0, p.GetStartUnixNano())
		clock := start.UTC().Format(time.TimeOnly) + " UTC"
		band := faultBand{X: min(position(start), chartWidth-leastBandWidth), Fault: p.GetFault(), When: "since " + clock}
		right := float64(chartWidth)
		if p.GetEndUnixNano() != 0 {
			end := time.Unix(0, p.GetEndUnixNano())
			right = position(end)
			band.When = "at " + clock
			if end.After(start) {
				band.When += " for " + progress.For(end.Sub(start))
			}
		}
		if right > 0 {
			band.Width = max(right-band.X, leastBandWidth)
			bands = append(bands, band)
		}
	}
	return bands
}

// LatestFaults returns the bands that are named below the chart. The others have only a tooltip.
func (c trafficChart) LatestFaults() []faultBand {
	return c.Faults[max(0, len(c.Faults)-overviewRows):]
}

// LatestElections is like LatestFaults, for elections.
func (c trafficChart) LatestElections() []faultBand {
	return c.Elections[max(0, len(c.Elections)-overviewRows):]
}
