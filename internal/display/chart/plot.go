package chart

import (
	"math"
	"slices"
	"strconv"
)

// Plot is a chart of curves between two labeled axes.
type Plot struct {
	Title  string
	X, Y   Axis
	Traces []Trace
	// Bands shade parts of the horizontal axis.
	Bands []Band
	// Limit, if it is not nil, is drawn as a dashed horizontal line.
	Limit *Tick
}

// Axis is a scale from Low to High.
type Axis struct {
	Caption       string
	Low, High     float64
	IsLogarithmic bool
	Ticks         []Tick
}

// Tick is a labeled value on an axis.
type Tick struct {
	At    float64
	Label string
}

// Trace is one curve of a Plot, in the units of the axes. A point whose Y is NaN interrupts the curve.
type Trace struct {
	Label  string
	Style  Style
	Points []Point
	// Spreads is empty, or holds the range of the values behind each point.
	Spreads []Band
	// IsLowerBound is empty, or says for each point that the true value is higher. Such a point is drawn as an arrow.
	IsLowerBound []bool
}

// Band is a range on an axis.
type Band struct{ From, To float64 }

// LinearAxis returns an axis from 0 to a round number that is at least high.
func LinearAxis(caption string, high float64) Axis {
	if high <= 0 {
		high = 1
	}
	decade := math.Pow(10, math.Floor(math.Log10(high/5)))
	step := 10 * decade
	for _, factor := range []float64{5, 2, 1} {
		if 5*factor*decade >= high {
			step = factor * decade
		}
	}
	steps := math.Ceil(high / step)
	a := Axis{Caption: caption, High: steps * step}
	for i := range int(steps) + 1 {
		at := float64(i) * step
		a.Ticks = append(a.Ticks, Tick{at, strconv.FormatFloat(at, 'f', -1, 32)})
	}
	return a
}

// MillisecondAxis returns a logarithmic axis whose powers of ten enclose two times in milliseconds.
func MillisecondAxis(caption string, low, high float64) Axis {
	first := int(math.Floor(math.Log10(max(low, 0.1))))
	last := max(int(math.Ceil(math.Log10(max(high, 1)))), first+1)
	a := Axis{Caption: caption, Low: math.Pow10(first), High: math.Pow10(last), IsLogarithmic: true}
	for power := first; power <= last; power++ {
		label := strconv.FormatFloat(math.Pow10(power), 'f', -1, 64) + " ms"
		if power >= 3 {
			label = strconv.FormatFloat(math.Pow10(power-3), 'f', -1, 64) + " s"
		}
		a.Ticks = append(a.Ticks, Tick{math.Pow10(power), label})
	}
	return a
}

// fraction returns how far along the axis a value lies.
func (a Axis) fraction(value float64) float64 {
	value = min(max(value, a.Low), a.High)
	if a.IsLogarithmic {
		return math.Log(value/a.Low) / math.Log(a.High/a.Low)
	}
	return (value - a.Low) / (a.High - a.Low)
}

// These are the measures of a Plot, in pixels.
const (
	plotWidth  = 840
	plotHeight = 260
	plotLeft   = 84
	plotRight  = plotWidth - 24
	plotTop    = 44
	plotBottom = plotHeight - 46
	// legendRuneWidth is the room for one character in the legend.
	legendRuneWidth = 7
)

func (p Plot) x(value float64) float64 { return plotLeft + (plotRight-plotLeft)*p.X.fraction(value) }

func (p Plot) y(value float64) float64 { return plotBottom - (plotBottom-plotTop)*p.Y.fraction(value) }

// Draw draws the plot.
func (p Plot) Draw() *Drawing {
	d := New(plotWidth, plotHeight, p.Title)
	d.Text(16, 24, Start, 15, p.Title)
	for _, band := range p.Bands {
		d.Bar(p.x(band.From), plotTop, max(p.x(band.To)-p.x(band.From), 1), plotBottom-plotTop, Shade)
	}
	p.drawAxes(d)
	if p.Limit != nil {
		y := p.y(p.Limit.At)
		d.Line(plotLeft, y, plotRight, y, Ink+" "+Dashed)
		d.Text(plotLeft+6, y-5, Start, 11, p.Limit.Label)
	}
	legendEnd := float64(plotRight)
	for i := range p.Traces {
		p.drawTrace(d, p.Traces[i])
		// The legend is written from the right.
		key := p.Traces[len(p.Traces)-1-i]
		legendEnd -= float64(legendRuneWidth * len([]rune(key.Label)))
		d.Text(legendEnd, 24, Start, 12, key.Label)
		d.Line(legendEnd-24, 20, legendEnd-6, 20, key.Style+" "+Key)
		legendEnd -= 36
	}
	return d
}

func (p Plot) drawAxes(d *Drawing) {
	for _, tick := range p.Y.Ticks {
		d.Line(plotLeft, p.y(tick.At), plotRight, p.y(tick.At), Grid)
		d.Text(plotLeft-8, p.y(tick.At)+4, End, 11, tick.Label)
	}
	for _, tick := range p.X.Ticks {
		d.Line(p.x(tick.At), plotBottom, p.x(tick.At), plotBottom+4, Ink)
		d.Text(p.x(tick.At), plotBottom+17, Middle, 11, tick.Label)
	}
	d.Line(plotLeft, plotBottom, plotRight, plotBottom, Ink)
	d.Text((plotLeft+plotRight)/2, plotBottom+36, Middle, 12, p.X.Caption)
	d.Upward(22, (plotTop+plotBottom)/2, 12, p.Y.Caption)
}

func (p Plot) drawTrace(d *Drawing, t Trace) {
	var curve []Point
	for i, point := range t.Points {
		if math.IsNaN(point.Y) {
			continue
		}
		at := Point{p.x(point.X), p.y(point.Y)}
		curve = append(curve, at)
		isEnd := i+1 == len(t.Points) || math.IsNaN(t.Points[i+1].Y)
		if len(t.Spreads) > 0 {
			d.Line(at.X, p.y(t.Spreads[i].From), at.X, p.y(t.Spreads[i].To), t.Style)
		}
		if len(t.IsLowerBound) > 0 && t.IsLowerBound[i] {
			d.Line(at.X, at.Y, at.X, at.Y-14, t.Style)
			d.Curve([]Point{{at.X - 4, at.Y - 9}, {at.X, at.Y - 14}, {at.X + 4, at.Y - 9}}, t.Style)
			if i == slices.Index(t.IsLowerBound, true) {
				d.Text(at.X-8, at.Y-6, End, 11, "at least")
			}
		} else if len(t.Spreads) > 0 || isEnd && len(curve) == 1 {
			d.Bar(at.X-2.5, at.Y-2.5, 5, 5, t.Style)
		}
		if isEnd {
			d.Curve(curve, t.Style)
			curve = nil
		}
	}
}
