package calibrate

import "math"

// output is what `postern chaos run -o json` prints, together with the run's history.
type output struct {
	Outcome struct {
		Probes []struct{ Value float64 }
	}
	Faults  []struct{ Services []*service }
	history history
}

type service struct {
	Requests string
	Periods  map[string]*period
	Recovery struct {
		State string
		Time  float64 `json:"time_ms"`
	}
}

type period struct {
	Requests, Errors int
	ErrorPercent     float64 `json:"error_percent"`
	P50, Max         latency
}

type latency struct {
	MS     float64
	Failed bool
}

func (l latency) value() float64 {
	if l.Failed {
		return math.Inf(1)
	}
	return l.MS
}

// service returns the figures of a group under the last fault. They are all zero if the run lacks the group.
func (o output) service(group string) *service {
	for _, s := range o.Faults[len(o.Faults)-1].Services {
		if s.Requests == group {
			return s
		}
	}
	return &service{Periods: map[string]*period{"during": {}}}
}

// valueOf returns a figure of the last fault, or NaN if the run lacks the figure.
func (o output) valueOf(f figure) float64 {
	s := o.service(f.group)
	switch during := s.Periods["during"]; {
	case f.group == nameServer:
		return o.Outcome.Probes[0].Value
	case during.Requests == 0:
	case f.kind == median:
		return during.P50.value()
	case f.kind == slowest:
		return during.Max.value()
	case f.kind == errorRate:
		return during.ErrorPercent
	case s.Recovery.State != "too few requests":
		return s.Recovery.Time
	}
	return math.NaN()
}
