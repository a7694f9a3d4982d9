package console

import (
	"cmp"
	"net/url"
	"slices"
	"unicode"

	"github.com/posternhq/postern/controlplane/console/layout"
)

// These are the columns of the map, in the order in which a request passes them.
const (
	columnCallers = iota
	columnConnections
	columnEndpoints
	columnAPIs
	columnIntegrations
	columnBackends
)

// mapDrawing is the data of the map's SVG.
type mapDrawing struct {
	Width, Height int
	Frames        []layout.Rect
	// Lines contains the SVG paths of the connections, and Path contains those that the traced request follows.
	Lines, Path []string
	Boxes       []mapBox
}

// mapBox is an object at its position.
type mapBox struct {
	*mapObject
	layout.Rect
	URL string
	// Heading is set if the box is the heading of a frame.
	Heading bool
	// State is "good", "warn" or "bad" on the traced path, "chosen" for the object in focus, and otherwise empty.
	State string
}

// KindName returns the box's kind in words.
func (b mapBox) KindName() string { return mapKindNames[b.Kind] }

// Caption returns the box's second line.
func (b mapBox) Caption() string { return b.fitted(cmp.Or(b.Note, b.KindName()), 6) }

// ShortLabel returns as much of the label as fits into the box. The box's tooltip contains the whole label.
func (b mapBox) ShortLabel() string { return b.fitted(b.Label(), 8) }

// fitted shortens a line of the box, whose Latin letters have the given width in pixels.
func (b mapBox) fitted(label string, letterWidth int) string {
	const (
		iconWidth = 44
		// firstWideRune is the first of the East Asian characters, which are twice as wide as Latin letters.
		firstWideRune = 0x1100
	)
	room := b.Width - iconWidth
	for i, r := range label {
		room -= letterWidth
		switch {
		case r >= firstWideRune:
			room -= letterWidth
		case unicode.IsDigit(r) || unicode.IsUpper(r):
			// IDs consist mostly of digits, which are wider than the average letter.
			room -= 2
		}
		if room < 0 {
			return label[:i] + "…"
		}
	}
	return label
}

// mapURL returns the URL of the map with a query.
func mapURL(query url.Values) string { return Prefix + "map?" + query.Encode() }

// place returns the groups of the shown objects. An object behind an API is drawn to the right of the API instead
// of inside its VPC, unless it is the caller.
func (g *mapGraph) place(shown map[string]bool, caller string) []layout.Group {
	behind := map[string]bool{}
	for _, l := range g.links {
		if kind := g.byID[l.From].Kind; shown[l.From] && (kind == mapAPI || kind == mapLink) && l.To != caller {
			behind[l.To] = true
		}
	}
	for _, l := range g.links {
		if behind[l.From] && g.byID[l.To].Kind == mapInstance && l.To != caller {
			behind[l.To] = true
		}
	}
	var groups []layout.Group
	members := map[string][]string{}
	serves := map[string]bool{}
	for _, o := range g.objects {
		if !shown[o.ID] {
			continue
		}
		column := columnCallers
		switch {
		case o.Kind == mapLink, o.Kind == mapFunction && behind[o.ID]:
			column = columnIntegrations
		case behind[o.ID]:
			column = columnBackends
		case shown[o.Parent]:
			members[o.Parent] = append(members[o.Parent], o.ID)
			serves[o.Parent] = serves[o.Parent] || o.Kind == mapEndpoint || o.Kind == mapBalancer
			continue
		case o.Kind == mapPeering, o.Kind == mapGateway:
			column = columnConnections
		case o.Kind == mapEndpoint, o.Kind == mapBalancer:
			column = columnEndpoints
		case o.Kind == mapAPI:
			column = columnAPIs
		}
		groups = append(groups, layout.Group{ID: o.ID, Column: column})
	}
	for i, group := range groups {
		groups[i].Members = members[group.ID]
		if serves[group.ID] {
			groups[i].Column = columnEndpoints
		}
	}
	return groups
}

// draw lays out the shown objects. stops lists the objects on the traced path, and states contains each box's State.
func (g *mapGraph) draw(shown map[string]bool, stops []string, states map[string]string) mapDrawing {
	var caller string
	var path []layout.Link
	for i, id := range stops {
		if i == 0 {
			caller = id
			continue
		}
		path = append(path, layout.Link{From: stops[i-1], To: id})
		// A stage can still use a backend that the saved API no longer names.
		if g.byID[stops[i-1]].Kind == mapAPI || g.byID[stops[i-1]].Kind == mapLink {
			g.link(stops[i-1], id)
		}
	}
	groups := g.place(shown, caller)
	diagram := layout.Arrange(groups, slices.Concat(path, g.links))
	d := mapDrawing{Width: diagram.Width, Height: diagram.Height}
	for _, l := range g.links {
		if line := diagram.Lines[l]; line != "" {
			d.Lines = append(d.Lines, line)
		}
	}
	for _, l := range path {
		d.Path = append(d.Path, diagram.Lines[l])
	}
	slices.SortStableFunc(groups, func(a, b layout.Group) int { return cmp.Compare(a.Column, b.Column) })
	for _, group := range groups {
		if len(group.Members) > 0 {
			d.Frames = append(d.Frames, diagram.Frames[group.ID])
		}
		for i, id := range slices.Concat([]string{group.ID}, group.Members) {
			o := g.byID[id]
			d.Boxes = append(d.Boxes, mapBox{
				mapObject: o,
				Rect:      diagram.Boxes[id],
				URL:       cmp.Or(o.Page, mapURL(url.Values{"focus": {id}})),
				Heading:   i == 0 && len(group.Members) > 0,
				State:     states[id],
			})
		}
	}
	return d
}
