// Package chart draws charts as SVG, readable on light and dark pages. It
// provides the background, lines, text, bars and curves for the charts of all commands.
//
// Each command does its own layout. The same calls produce the same bytes. A
// Drawing belongs to one goroutine.
package chart

import (
	"fmt"
	"math"
	"strings"
)

// Drawing is an SVG under construction. Coordinates are pixels from the top left corner.
type Drawing struct {
	b strings.Builder
	// styleFrom and styleTo delimit the style sheet and the background in b.
	styleFrom, styleTo int
}

// Style is the style of a line, bar or curve.
type Style string

// These are the styles for everything other than data series, whose styles come from Series.
const (
	// Ink is the style of axes.
	Ink Style = "ink"
	// Grid is the style of the grid lines behind the data.
	Grid Style = "grid"
	// Shade is the style of a bar that marks a range behind the data. Only pages define it, so it needs Unstyled.
	Shade Style = "shade"
	// Dashed is added to another style, as in Series(1) + " " + Dashed.
	Dashed Style = "dashed"
	// Key is added to another style to draw the sample line in a legend as thick as a curve.
	Key Style = "key"
)

// colors are the colors of the series, distinguishable on light and dark pages.
var colors = []string{"#3b7dd8", "#d8573b", "#4a9d6e", "#a05bc0", "#c18a1c", "#2f9fb3", "#c2528b", "#7d8590"}

// Series returns the style of the n-th data series, counting from 0.
func Series(n int) Style { return Style(fmt.Sprintf("s%d", n%len(colors))) }

// New returns a new drawing. The title is for screen readers.
func New(width, height int, title string) *Drawing {
	d := &Drawing{}
	fmt.Fprintf(&d.b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %d %d" font-family="sans-serif" role="img">`+"\n", width, height, width, height)
	fmt.Fprintf(&d.b, "<title>%s</title>\n", escaped.Replace(title))
	d.styleFrom = d.b.Len()
	d.b.WriteString("<style>\n")
	d.b.WriteString(".paper{fill:#fff} text{fill:#333} .ink{stroke:#333} .grid{stroke:#e4e7eb} path{fill:none;stroke-linejoin:round} path,.key{stroke-width:2} .dashed{stroke-dasharray:5 4}\n")
	for i, color := range colors {
		fmt.Fprintf(&d.b, "rect.s%d{fill:%s} path.s%d,line.s%d{stroke:%s}\n", i, color, i, i, color)
	}
	d.b.WriteString("@media (prefers-color-scheme:dark){.paper{fill:#16191d} text{fill:#dde1e6} .ink{stroke:#dde1e6} .grid{stroke:#31363d}}\n</style>\n")
	fmt.Fprintf(&d.b, `<rect class="paper" width="%d" height="%d"/>`+"\n", width, height)
	d.styleTo = d.b.Len()
	return d
}

// Anchor is the part of a text that is placed at its coordinates.
type Anchor string

// The anchors.
const (
	Start  Anchor = "start"
	Middle Anchor = "middle"
	End    Anchor = "end"
)

var escaped = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// Text writes one line of text; y is its baseline.
func (d *Drawing) Text(x, y float64, anchor Anchor, size int, text string) {
	fmt.Fprintf(&d.b, `<text x="%.1f" y="%.1f" text-anchor="%s" font-size="%d">%s</text>`+"\n", x, y, anchor, size, escaped.Replace(text))
}

// Upward writes a line of text from bottom to top, centered at (x, y).
func (d *Drawing) Upward(x, y float64, size int, text string) {
	fmt.Fprintf(&d.b, `<text transform="translate(%.1f %.1f) rotate(-90)" text-anchor="middle" font-size="%d">%s</text>`+"\n", x, y, size, escaped.Replace(text))
}

// Line draws a straight line.
func (d *Drawing) Line(x1, y1, x2, y2 float64, style Style) {
	fmt.Fprintf(&d.b, `<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" class="%s"/>`+"\n", x1, y1, x2, y2, style)
}

// Bar draws a filled rectangle with its top left corner at (x, y).
func (d *Drawing) Bar(x, y, width, height float64, style Style) {
	fmt.Fprintf(&d.b, `<rect x="%.2f" y="%.2f" width="%.2f" height="%.2f" class="%s"/>`+"\n", x, y, width, height, style)
}

// Point is a point of a curve.
type Point struct{ X, Y float64 }

// Curve joins points with straight lines. It omits points in the middle of a horizontal line.
func (d *Drawing) Curve(points []Point, style Style) {
	d.b.WriteString(`<path class="` + string(style) + `" d="`)
	for i, p := range points {
		if i == 0 {
			fmt.Fprintf(&d.b, "M%.1f %.1f", p.X, p.Y)
			continue
		}
		if i+1 < len(points) && level(points[i-1], p) && level(p, points[i+1]) {
			continue
		}
		fmt.Fprintf(&d.b, "L%.1f %.1f", p.X, p.Y)
	}
	d.b.WriteString("\"/>\n")
}

func level(a, b Point) bool { return math.Abs(a.Y-b.Y) < 0.01 }

// String returns the complete SVG.
func (d *Drawing) String() string { return d.b.String() + "</svg>\n" }

// Unstyled returns the SVG without its style sheet and background. It is for HTML pages whose content
// security policy forbids inline styles. The page's own style sheet must style the drawing's classes.
func (d *Drawing) Unstyled() string {
	svg := d.String()
	// HTML needs no namespace.
	return strings.Replace(svg[:d.styleFrom], ` xmlns="http://www.w3.org/2000/svg"`, "", 1) + svg[d.styleTo:]
}

// LogTicks returns round numbers from low to high as ticks of a logarithmic
// axis. low must be positive.
func LogTicks(low, high float64) []float64 {
	var out []float64
	for decade := math.Pow(10, math.Floor(math.Log10(low))); decade <= high; decade *= 10 {
		steps := []float64{1, 2, 5}
		if high/low < 4 {
			steps = []float64{1, 1.2, 1.4, 1.6, 1.8, 2, 2.5, 3, 3.5, 4, 5, 6, 7, 8, 9}
		}
		for _, s := range steps {
			if v := decade * s; v >= low && v <= high {
				out = append(out, v)
			}
		}
	}
	return out
}
