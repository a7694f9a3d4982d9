package jsonpath

import "sync"

// open holds the members and items of the objects and arrays that are still being parsed. When an object or
// array ends, its size is known and its contents move to a slice of exactly that size.
type open struct {
	members []Member
	items   []any
}

var opens = sync.Pool{New: func() any { return new(open) }}

// maxOpen is the largest capacity of the parser's scratch slices (type open) at which they are still
// returned to the pool for reuse.
const maxOpen = 256

func (o *open) release() {
	if cap(o.members) > maxOpen || cap(o.items) > maxOpen {
		return
	}
	clear(o.members[:cap(o.members)])
	clear(o.items[:cap(o.items)])
	o.members, o.items = o.members[:0], o.items[:0]
	opens.Put(o)
}

// Room is an arena for the values of documents. The zero value is ready for use.
type Room struct {
	members pieces[Member]
	items   pieces[any]
	maps    pieces[Map]
	texts   pieces[string]
}

// Reset frees the memory for reuse by other documents. Maps and lists from earlier documents must no longer
// be used; strings and numbers stay valid.
func (r *Room) Reset() {
	r.members.reset()
	r.items.reset()
	r.maps.reset()
	r.texts.reset()
}

// pieces is an arena for values of type T. It allocates them in chunks rather than one by one.
type pieces[T any] struct {
	free, all []T
	// taken counts the values allocated since the last reset.
	taken int
}

const (
	atOnce = 8
	// maxKept is the maximum capacity, in values, that is retained across a reset.
	maxKept = 1024
)

func (p *pieces[T]) take(n int) []T {
	if n > len(p.free) {
		p.all = make([]T, max(n, atOnce))
		p.free = p.all
	}
	part := p.free[:n:n]
	p.free = p.free[n:]
	p.taken += n
	return part
}

// reset makes the memory available for the next document, which is probably of a similar size. If the last
// document fit into the latest chunk, reset reuses that chunk. Otherwise it allocates one chunk that would
// have held the whole document. After a very large document, it keeps nothing.
func (p *pieces[T]) reset() {
	switch {
	case p.taken > maxKept:
		p.all = nil
	case p.taken > len(p.all):
		p.all = make([]T, p.taken+p.taken/4)
	default:
		clear(p.all[:len(p.all)-len(p.free)])
	}
	p.free, p.taken = p.all, 0
}

func (p *parser) closeArray(start int) *List {
	items := p.open.items[start:]
	l := &List{Items: p.room.items.take(len(items))}
	copy(l.Items, items)
	p.open.items = p.open.items[:start]
	return l
}

func (p *parser) closeObject(start int) *Map {
	members := p.open.members[start:]
	m := &p.room.maps.take(1)[0]
	switch {
	case len(members) > fewMembers || repeated(members):
		for _, member := range members {
			m.Put(member.Name, member.Value)
		}
	case len(members) > 0:
		m.members = p.room.members.take(len(members))
		copy(m.members, members)
	}
	p.open.members = p.open.members[:start]
	return m
}

// repeated reports whether a name occurs twice in a short list of members. For duplicate names, the last
// value wins and takes the position of the first.
func repeated(members []Member) bool {
	for i := range members {
		for j := range i {
			if members[i].Name == members[j].Name {
				return true
			}
		}
	}
	return false
}
