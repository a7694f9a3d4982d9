package layout

import (
	"fmt"
	"image"
	"math/rand/v2"
	"reflect"
	"testing"
)

func bounds(r Rect) image.Rectangle { return image.Rect(r.X, r.Y, r.X+r.Width, r.Y+r.Height) }

func randomGraph(seed uint64) (groups []Group, links []Link) {
	random := rand.New(rand.NewPCG(seed, 0))
	var ids []string
	for i := range 1 + random.IntN(25) {
		g := Group{ID: fmt.Sprint(i), Column: random.IntN(7)}
		for n := range random.IntN(4) {
			g.Members = append(g.Members, fmt.Sprint(i, "/", n))
		}
		groups = append(groups, g)
		ids = append(append(ids, g.ID), g.Members...)
	}
	for range random.IntN(50) {
		links = append(links, Link{ids[random.IntN(len(ids))], ids[random.IntN(len(ids))]})
	}
	return groups, links
}

func TestBoxesNeverOverlap(t *testing.T) {
	for seed := range uint64(200) {
		groups, links := randomGraph(seed)
		d := Arrange(groups, links)
		for _, rects := range []map[string]Rect{d.Boxes, d.Frames} {
			for a, ra := range rects {
				for b, rb := range rects {
					if a != b && bounds(ra).Overlaps(bounds(rb)) {
						t.Fatalf("seed %d: %s at %v overlaps %s at %v", seed, a, ra, b, rb)
					}
				}
			}
		}
		for _, g := range groups {
			frame := bounds(d.Frames[g.ID])
			if !frame.In(image.Rect(0, 0, d.Width, d.Height)) {
				t.Fatalf("seed %d: the group %s is outside the diagram", seed, g.ID)
			}
			for _, id := range append(g.Members, g.ID) {
				if box := bounds(d.Boxes[id]); box.Empty() || !box.In(frame) {
					t.Fatalf("seed %d: the box %s at %v is not in its frame %v", seed, id, box, frame)
				}
			}
		}
		for _, link := range links {
			if d.Lines[link] == "" {
				t.Fatalf("seed %d: %v has no line", seed, link)
			}
		}
		if !reflect.DeepEqual(d, Arrange(groups, links)) {
			t.Fatalf("seed %d: the same input gave two diagrams", seed)
		}
	}
}

func TestLinesAreUncrossed(t *testing.T) {
	groups := []Group{{ID: "a"}, {ID: "b"}, {ID: "x", Column: 5}, {ID: "y", Column: 5}}
	d := Arrange(groups, []Link{{"a", "y"}, {"x", "b"}, {"a", "missing"}})
	if d.Boxes["a"].Y != d.Boxes["y"].Y || d.Boxes["b"].Y != d.Boxes["x"].Y {
		t.Errorf("connected boxes are not level: %v", d.Boxes)
	}
	if len(d.Lines) != 2 {
		t.Errorf("got the lines %v, want only the two between existing boxes", d.Lines)
	}
}
