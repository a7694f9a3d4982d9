// Package layout positions the boxes and lines of a diagram that is read from left to right.
//
// The caller assigns each group of boxes to a column. The package orders each column so that connected boxes are
// close to each other, and reserves a lane in every column that a line crosses, so that no line runs behind a box.
// It is a simple form of Sugiyama's layered drawing. The package knows nothing about what the boxes stand for, and
// the same input always gives the same diagram.
package layout

import (
	"cmp"
	"fmt"
	"slices"
)

// All sizes are in pixels.
const (
	columnWidth = 176
	columnGap   = 40
	boxHeight   = 44
	laneHeight  = 4
	rowGap      = 18
	padding     = 8
	margin      = 20
)

// Group is a box, together with the boxes that it contains.
type Group struct {
	ID string
	// Column orders the groups from left to right. Columns without groups take no space.
	Column  int
	Members []string
}

// Link connects two boxes, each of which is a group or a member.
type Link struct{ From, To string }

// Rect is a rectangle whose top left corner is at X and Y.
type Rect struct{ X, Y, Width, Height int }

func (r Rect) right() int  { return r.X + r.Width }
func (r Rect) middle() int { return r.Y + r.Height/2 }

// Diagram is the result of Arrange.
type Diagram struct {
	Width, Height int
	// Boxes contains the rectangle of each member, and of each group's heading.
	Boxes map[string]Rect
	// Frames contains the rectangle around each group, including its members.
	Frames map[string]Rect
	// Lines contains the SVG path of each link whose two boxes exist.
	Lines map[Link]string
}

// item is a group or a lane in a column.
type item struct {
	group             *Group
	column, y, height int
	ties              []tie
}

// anchor is the place where a line meets an item. Its offset is measured from the top of the item.
type anchor struct {
	*item
	offset int
}

// tie pulls the anchor with the given offset to the height of an anchor in an adjacent column.
type tie struct {
	offset int
	other  anchor
}

// route leads from the left box of a link through lanes to its right box.
type route struct {
	left, right string
	lanes       []*item
}

// Arrange lays out the groups and links. IDs must be unique.
func Arrange(groups []Group, links []Link) Diagram {
	columns, anchors := fillColumns(groups)
	routes := routeLinks(columns, anchors, links)
	for _, column := range columns {
		align(column, 0)
	}
	for range 3 {
		for _, column := range columns {
			align(column, -1)
		}
		for _, column := range slices.Backward(columns) {
			align(column, +1)
		}
	}
	for _, column := range columns {
		align(column, -1)
	}
	d := measure(columns)
	for link, r := range routes {
		d.Lines[link] = d.line(r, anchors)
	}
	return d
}

// fillColumns returns the items of each column, and the anchor of each box.
func fillColumns(groups []Group) ([][]*item, map[string]anchor) {
	var used []int
	for _, g := range groups {
		used = append(used, g.Column)
	}
	slices.Sort(used)
	used = slices.Compact(used)
	columns := make([][]*item, len(used))
	anchors := map[string]anchor{}
	for i, g := range groups {
		it := &item{group: &groups[i], column: slices.Index(used, g.Column), height: memberTop(len(g.Members))}
		anchors[g.ID] = anchor{it, boxHeight / 2}
		for n, id := range g.Members {
			anchors[id] = anchor{it, memberTop(n) + boxHeight/2}
		}
		columns[it.column] = append(columns[it.column], it)
	}
	return columns, anchors
}

// memberTop returns the distance from the top of a group to the top of its member n.
func memberTop(n int) int { return boxHeight + n*(boxHeight+padding) }

// routeLinks adds lanes to the columns, and ties connected items together. Links from one box share their lanes.
func routeLinks(columns [][]*item, anchors map[string]anchor, links []Link) map[Link]route {
	type laneKey struct {
		left   string
		column int
	}
	lanes := map[laneKey]*item{}
	routes := map[Link]route{}
	for _, link := range links {
		r := route{left: link.From, right: link.To}
		if anchors[r.left].item == nil || anchors[r.right].item == nil {
			continue
		}
		if anchors[r.left].column > anchors[r.right].column {
			r = route{left: link.To, right: link.From}
		}
		at := anchors[r.left]
		end := anchors[r.right]
		for column := at.column + 1; column < end.column; column++ {
			key := laneKey{r.left, column}
			if lanes[key] == nil {
				lanes[key] = &item{column: column, height: laneHeight}
				columns[column] = append(columns[column], lanes[key])
			}
			next := anchor{lanes[key], laneHeight / 2}
			connect(at, next)
			r.lanes = append(r.lanes, next.item)
			at = next
		}
		connect(at, end)
		routes[link] = r
	}
	return routes
}

func connect(a, b anchor) {
	a.ties = append(a.ties, tie{a.offset, b})
	b.ties = append(b.ties, tie{b.offset, a})
}

// align moves the items of a column toward their neighbors in the column on one side, which is -1 for the left and
// +1 for the right. With the side 0, it only stacks the items. Items without any line go to the bottom.
func align(column []*item, side int) {
	var tied, loose []*item
	for _, it := range column {
		if len(it.ties) == 0 {
			loose = append(loose, it)
			continue
		}
		tied = append(tied, it)
		var sum, n int
		for _, t := range it.ties {
			if side != 0 && t.other.column == it.column+side {
				sum += t.other.y + t.other.offset - t.offset
				n++
			}
		}
		if n > 0 {
			it.y = sum / n
		}
	}
	slices.SortStableFunc(tied, func(a, b *item) int { return cmp.Compare(a.y, b.y) })
	copy(column, slices.Concat(tied, loose))

	// Push overlapping items down, and then lift the column by the mean push, so that it stays centered.
	var bottom, pushed int
	for i, it := range tied {
		if i > 0 && it.y < bottom {
			pushed += bottom - it.y
			it.y = bottom
		}
		bottom = it.y + it.height + rowGap
	}
	for _, it := range tied {
		it.y -= pushed / len(tied)
		bottom = it.y + it.height + rowGap
	}
	for _, it := range loose {
		it.y = bottom
		bottom += it.height + rowGap
	}
}

func columnX(column int) int { return margin + column*(columnWidth+columnGap) }

// measure moves the topmost item to the margin, and returns the diagram without its lines.
func measure(columns [][]*item) Diagram {
	d := Diagram{Boxes: map[string]Rect{}, Frames: map[string]Rect{}, Lines: map[Link]string{}}
	items := slices.Concat(columns...)
	if len(items) == 0 {
		return d
	}
	top := slices.MinFunc(items, func(a, b *item) int { return cmp.Compare(a.y, b.y) }).y
	for _, it := range items {
		it.y += margin - top
		x := columnX(it.column)
		d.Width = max(d.Width, x+columnWidth+margin)
		d.Height = max(d.Height, it.y+it.height+margin)
		if it.group == nil {
			continue
		}
		d.Frames[it.group.ID] = Rect{x, it.y, columnWidth, it.height}
		d.Boxes[it.group.ID] = Rect{x, it.y, columnWidth, boxHeight}
		for n, id := range it.group.Members {
			d.Boxes[id] = Rect{x + padding, it.y + memberTop(n), columnWidth - 2*padding, boxHeight}
		}
	}
	return d
}

// line returns the SVG path of a route. Lines bend only in the gaps between columns.
func (d Diagram) line(r route, anchors map[string]anchor) string {
	from := d.Boxes[r.left]
	to := d.Boxes[r.right]
	column := anchors[r.left].column
	if column == anchors[r.right].column {
		x := columnX(column)
		bend := x - margin
		return fmt.Sprintf("M%d %dH%dC%d %d %d %d %d %dH%d",
			from.X, from.middle(), x, bend, from.middle(), bend, to.middle(), x, to.middle(), to.X)
	}
	y := from.middle()
	path := fmt.Sprintf("M%d %d", from.right(), y)
	crossGap := func(nextY int) {
		x := columnX(column) + columnWidth
		bend := x + columnGap/2
		path += fmt.Sprintf("H%dC%d %d %d %d %d %d", x, bend, y, bend, nextY, x+columnGap, nextY)
		y = nextY
		column++
	}
	for _, lane := range r.lanes {
		crossGap(lane.y + laneHeight/2)
	}
	crossGap(to.middle())
	return path + fmt.Sprintf("H%d", to.X)
}
