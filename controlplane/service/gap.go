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
	// ways caches the result of waysOf for each message type.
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
	// says returns the warning for the field. It is nil if the field only holds messages that can contain
	// gaps.
	says  func(proto.Message) string
	leads bool
}

// waysOf returns the fields of a message type that a search must visit.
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

// leads reports whether the messages in a field, at any depth, can contain gaps.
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

// Gap returns an entry for GapRows that calls says with the field's containing message, of type M, to get
// the warning.
func Gap[M proto.Message](says func(M) string) func(proto.Message) string {
	return func(owner proto.Message) string { return says(owner.(M)) }
}

// GapIf returns an entry for GapRows that warns with text if asks returns true for the message.
func GapIf[M proto.Message](asks func(M) bool, text string) func(proto.Message) string {
	return Gap(func(m M) string {
		if asks(m) {
			return text
		}
		return ""
	})
}

// GapAlways returns an entry for GapRows that warns with text whenever the field is set.
func GapAlways(text string) func(proto.Message) string {
	return func(proto.Message) string { return text }
}

// In returns a warning for each field in m that is set but that Postern does not implement.
func (g *Gaps) In(m proto.Message) []string {
	f := g.Find()
	f.Add("", m)
	return f.Warnings()
}

// Find starts a search through several messages.
func (g *Gaps) Find() *FoundGaps { return &FoundGaps{gaps: g} }

// FoundGaps collects the results of a search. It lists each gap once, with all the places where it occurs.
type FoundGaps struct {
	gaps *Gaps
	// texts holds the gaps' descriptions in order of discovery.
	texts  []string
	places map[string][]string
	// noted is the set of (text, place) pairs that are already recorded.
	noted map[[2]string]bool
}

// Add searches a message and all messages nested in it. place identifies the message in warnings, such as
// "GET /pets". It may be "" if the location is obvious to the client.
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

// Warnings returns one warning for each gap.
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
