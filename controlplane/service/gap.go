package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// GapRows is a table of gaps. A gap is a field that Postern stores and returns, but whose AWS behavior it
// does not implement. The key is the field's full name in the .proto files. The function receives a message
// in which the field is set, and describes the missing behavior. It returns "" if Postern behaves like AWS
// for that value.
//
// Each service's tests compare its table with the descriptors of the messages that it stores, so that a new
// field cannot be silently ignored.
type GapRows map[protoreflect.FullName]func(owner proto.Message) string

// Gaps searches messages for gaps, which are fields that Postern stores without implementing their effect.
// The response of every write is searched, so Gaps visits only the fields that can contain a gap.
type Gaps struct {
	Rows GapRows

	mu sync.RWMutex
	// ways caches, for each message type, the fields that a search for gaps must visit (see waysOf).
	ways map[protoreflect.FullName][]way
}

// NewGaps returns a Gaps that searches for the fields in rows.
func NewGaps(rows GapRows) *Gaps {
	return &Gaps{Rows: rows, ways: map[protoreflect.FullName][]way{}}
}

// way is a field that a search must visit, because it is a gap (see GapRows) or holds messages that can
// contain gaps.
type way struct {
	field protoreflect.FieldDescriptor
	// says returns the warning that Postern does not implement this field. It is nil if the field is
	// visited only to search the messages nested in it.
	says  func(proto.Message) string
	leads bool
}

// waysOf returns the fields of message type m that Postern does not implement (gaps), and the fields whose
// nested messages can contain such gaps.
func (g *Gaps) waysOf(m protoreflect.MessageDescriptor) []way {
	g.mu.RLock()
	ways, known := g.ways[m.FullName()]
	g.mu.RUnlock()
	if known {
		return ways
	}
	for i := range m.Fields().Len() {
		w := way{field: m.Fields().Get(i)}
		w.says, w.leads = g.Rows[w.field.FullName()], g.leads(w.field, map[protoreflect.FullName]bool{})
		if w.says != nil || w.leads {
			ways = append(ways, w)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ways[m.FullName()] = ways
	return ways
}

// leads reports whether the messages nested in field fd, at any depth, can contain a field that Postern
// does not implement (a gap).
func (g *Gaps) leads(fd protoreflect.FieldDescriptor, seen map[protoreflect.FullName]bool) bool {
	if fd.IsMap() {
		fd = fd.MapValue()
	}
	m := fd.Message()
	if m == nil || seen[m.FullName()] {
		return false
	}
	seen[m.FullName()] = true
	for i := range m.Fields().Len() {
		if inner := m.Fields().Get(i); g.Rows[inner.FullName()] != nil || g.leads(inner, seen) {
			return true
		}
	}
	return false
}

// Gap returns an entry for the table of unimplemented fields (GapRows). says receives the message that
// contains the field, and returns the warning.
func Gap[M proto.Message](says func(M) string) func(proto.Message) string {
	return func(owner proto.Message) string { return says(owner.(M)) }
}

// GapIf returns an entry for the table of unimplemented fields (GapRows). The entry produces the warning
// text if asks returns true for the message that contains the field.
func GapIf[M proto.Message](asks func(M) bool, text string) func(proto.Message) string {
	return Gap(func(m M) string {
		if asks(m) {
			return text
		}
		return ""
	})
}

// GapAlways returns an entry for the table of unimplemented fields (GapRows). The entry produces the
// warning text whenever the field is set.
func GapAlways(text string) func(proto.Message) string {
	return func(proto.Message) string { return text }
}

// In returns a warning for each field in m that is set but that Postern does not implement.
func (g *Gaps) In(m proto.Message) []string {
	f := g.Find()
	f.Add("", m)
	return f.Warnings()
}

// Find starts a search for unimplemented fields in several messages. Call Add on the result for each
// message, and then Warnings.
func (g *Gaps) Find() *FoundGaps { return &FoundGaps{gaps: g} }

// FoundGaps collects the gaps (fields that Postern stores but does not implement) that a search has found.
// It lists each gap once, with all the locations where it occurs.
type FoundGaps struct {
	gaps *Gaps
	// texts holds the warning for each unimplemented field, in the order in which the fields were found.
	texts  []string
	places map[string][]string
	// noted is the set of (warning text, location) pairs that are already recorded, so that none is listed
	// twice.
	noted map[[2]string]bool
}

// Add searches m and all messages nested in it for fields that Postern does not implement. place identifies
// m in warnings, such as "GET /pets". It may be "" if the location is obvious to the client.
func (f *FoundGaps) Add(place string, m proto.Message) {
	if r := m.ProtoReflect(); r.IsValid() {
		f.message(place, r)
	}
}

func (f *FoundGaps) message(place string, m protoreflect.Message) {
	for _, way := range f.gaps.waysOf(m.Descriptor()) {
		fd := way.field
		if !m.Has(fd) {
			continue
		}
		if way.says != nil {
			if text := way.says(m.Interface()); text != "" {
				f.note(text, place)
			}
		}
		if !way.leads {
			continue
		}
		switch value := m.Get(fd); {
		case fd.IsMap():
			var keys []protoreflect.MapKey
			for key := range value.Map().Range {
				keys = append(keys, key)
			}
			slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
			for _, key := range keys {
				f.message(place, value.Map().Get(key).Message())
			}
		case fd.IsList():
			for j := range value.List().Len() {
				f.message(place, value.List().Get(j).Message())
			}
		default:
			f.message(place, value.Message())
		}
	}
}

func (f *FoundGaps) note(text, place string) {
	places, known := f.places[text]
	if !known {
		f.texts = append(f.texts, text)
	}
	if f.places == nil {
		f.places, f.noted = map[string][]string{}, map[[2]string]bool{}
	}
	if at := [2]string{text, place}; place != "" && !f.noted[at] {
		places, f.noted[at] = append(places, place), true
	}
	f.places[text] = places
}

// maxPlaces is the maximum number of locations, such as "GET /pets", that one warning lists.
const maxPlaces = 3

// Warnings returns one warning for each unimplemented field that the search has found.
func (f *FoundGaps) Warnings() []string {
	var out []string
	for _, text := range f.texts {
		places := f.places[text]
		more := ""
		if n := len(places) - maxPlaces; n > 0 {
			places, more = places[:maxPlaces], fmt.Sprintf(" and %d more", n)
		}
		if len(places) > 0 {
			text += " (" + strings.Join(places, ", ") + more + ")"
		}
		out = append(out, text)
	}
	return out
}
