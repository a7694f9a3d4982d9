package chart

import (
	"strconv"
	"time"
)

// These are the measures of the staleness chart, in pixels.
const (
	stalenessWidth = 840
	// labelWidth is the room for the names of places, on the left.
	labelWidth = 230
	// noteWidth is the room for the length of each window, on the right.
	noteWidth = 190
	rowHeight = 24
	// panelMargin is the room for a panel's heading and time axis.
	panelMargin = 106
)

var (
	oldStyle = Series(1)
	newStyle = Series(2)
)

// Panel is a part of the staleness chart with its own time axis, which starts at a commit.
type Panel struct {
	Title, Subtitle string
	// Clock is appended to the caption of the time axis, such as ", on the DNS clock".
	Clock string
	// Span is the least time that the axis covers.
	Span    time.Duration
	Windows []Window
	// Mark is drawn as a dashed line across the windows, if it is set and falls on the axis.
	Mark *Mark
}

// Window is a row of a Panel. It shows how long one server gave the old answer after the commit.
type Window struct {
	Label, Note string
	// Old is the time until which the server gave the old answer.
	Old time.Duration
	// New is the time from which the server gives the new answer. It is drawn only if Renewed is true.
	New     time.Duration
	Renewed bool
}

// Mark is a labeled instant on the time axis of a Panel.
type Mark struct {
	At    time.Duration
	Label string
}

// Staleness draws how long old answers outlive a commit, with one bar for each window.
func Staleness(title string, panels []Panel) *Drawing {
	const heading = 44
	height := heading
	for _, p := range panels {
		height += p.height()
	}
	d := New(stalenessWidth, height, title)
	d.Text(16, 26, Start, 15, title)
	for i, key := range []string{"old answer", "new answer"} {
		x := float64(stalenessWidth - 230 + 110*i)
		d.Bar(x, 15, 14, 14, []Style{oldStyle, newStyle}[i])
		d.Text(x+20, 26, Start, 12, key)
	}
	top := heading
	for _, p := range panels {
		p.draw(d, float64(top))
		top += p.height()
	}
	return d
}

func (p Panel) height() int { return panelMargin + rowHeight*len(p.Windows) }

// draw draws the panel with its upper edge at top.
func (p Panel) draw(d *Drawing, top float64) {
	longest := max(p.Span, time.Millisecond)
	for _, w := range p.Windows {
		longest = max(longest, w.Old, w.New)
	}
	high := longest * 11 / 10
	const width = stalenessWidth - labelWidth - noteWidth
	x := func(t time.Duration) float64 { return labelWidth + width*float64(t)/float64(high) }
	d.Text(16, top+16, Start, 13, p.Title)
	d.Text(16, top+34, Start, 11, p.Subtitle)
	first := top + 46
	bottom := first + float64(rowHeight*len(p.Windows))
	unit := timeAxis(d, high, first, bottom, x)
	d.Text(labelWidth+width/2, bottom+36, Middle, 12, unit+" after the commit"+p.Clock)
	for i, w := range p.Windows {
		y := first + float64(rowHeight*i)
		d.Text(labelWidth-8, y+16, End, 12, w.Label)
		if w.Old > 0 {
			d.Bar(labelWidth, y+4, x(w.Old)-labelWidth, rowHeight-8, oldStyle)
		}
		if w.Renewed {
			d.Bar(x(w.New), y+4, labelWidth+width-x(w.New), rowHeight-8, newStyle)
		}
		d.Text(labelWidth+width+8, y+16, Start, 12, w.Note)
	}
	if p.Mark != nil && p.Mark.At <= high {
		at := x(p.Mark.At)
		d.Line(at, first-2, at, bottom, Ink+" "+Dashed)
		d.Text(at, first-5, Middle, 11, p.Mark.Label)
	}
}

// timeAxis draws a horizontal axis from 0 to high at the height bottom, with grid lines up to top. It returns
// the name of the labels' unit.
func timeAxis(d *Drawing, high time.Duration, top, bottom float64, x func(time.Duration) float64) string {
	ticks, unit, name := TimeTicks(high)
	for _, t := range ticks {
		at := x(t)
		d.Line(at, top, at, bottom, Grid)
		d.Text(at, bottom+17, Middle, 11, strconv.FormatFloat(float64(t)/float64(unit), 'g', 4, 64))
	}
	d.Line(x(0), bottom, x(high), bottom, Ink)
	return name
}
