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
	// fieldsByMessage caches, for each message type, the fields that a search for gaps must visit (see fieldsToVisit).
	fieldsByMessage map[protoreflect.FullName][]gapField
}

// NewGaps returns a Gaps that searches for the fields in rows.
func NewGaps(rows GapRows) *Gaps {
	return &Gaps{Rows: rows, fieldsByMessage: map[protoreflect.FullName][]gapField{}}
}

// gapField is a field that a search must visit, because it is a gap (see GapRows) or holds messages that can
// contain gaps.
type gapField struct {
	field protoreflect.FieldDescriptor
	// warning returns the warning that Postern does not implement this field. It is nil if the field is
	// visited only to search the messages nested in it.
	warning       func(proto.Message) string
	hasNestedGaps bool
}

// fieldsToVisit returns the fields of message type m that Postern does not implement (gaps), and the fields whose
// nested messages can contain such gaps.
func (g *Gaps) fieldsToVisit(m protoreflect.MessageDescriptor) []gapField {
	g.mu.RLock()
	ways, known := g.fieldsByMessage[m.FullName()]
	g.mu.RUnlock()
	if known {
		return ways
	}
	for i := range m.Fields().Len() {
		w := gapField{field: m.Fields().Get(i)}
		w.warning, w.hasNestedGaps = g.Rows[w.field.FullName()], g.canContainGaps(w.field, map[protoreflect.FullName]bool{})
		if w.warning != nil || w.hasNestedGaps {
			ways = append(ways, w)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fieldsByMessage[m.FullName()] = ways
	return ways
}

// canContainGaps reports whether the messages nested in field fd, at any depth, can contain a field that Postern
// does not implement (a gap).
func (g *Gaps) canContainGaps(fd protoreflect.FieldDescriptor, seen map[protoreflect.FullName]bool) bool {
	if fd.IsMap() {
		fd = fd.MapValue()
	}
	m := fd.Message()
	if m == nil || seen[m.FullName()] {
		return false
	}
	seen[m.FullName()] = true
	for i := range m.Fields().Len() {
		if inner := m.Fields().Get(i); g.Rows[inner.FullName()] != nil || g.canContainGaps(inner, seen) {
			return true
		}
	}
	return false
}

// GapFunc returns an entry for the table of unimplemented fields (GapRows). says receives the message that
// contains the field, and returns the warning.
func GapFunc[M proto.Message](says func(M) string) func(proto.Message) string {
	return func(owner proto.Message) string { return says(owner.(M)) }
}

// GapIf returns an entry for the table of unimplemented fields (GapRows). The entry produces the warning
// text if asks returns true for the message that contains the field.
func GapIf[M proto.Message](asks func(M) bool, text string) func(proto.Message) string {
	return GapFunc(func(m M) string {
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

// WarningsFor returns a warning for each field in m that is set but that Postern does not implement.
func (g *Gaps) WarningsFor(m proto.Message) []string {
	f := g.NewSearch()
	f.Add("", m)
	return f.Warnings()
}

// NewSearch starts a search for unimplemented fields in several messages. Call Add on the result for each
// message, and then Warnings.
func (g *Gaps) NewSearch() *GapSearch { return &GapSearch{gaps: g} }

// GapSearch collects the gaps (fields that Postern stores but does not implement) that a search has found.
// It lists each gap once, with all the locations where it occurs.
type GapSearch struct {
	gaps *Gaps
	// texts holds the warning for each unimplemented field, in the order in which the fields were found.
	texts     []string
	locations map[string][]string
	// seen is the set of (warning text, location) pairs that are already recorded, so that none is listed
	// twice.
	seen map[[2]string]bool
}

// Add searches m and all messages nested in it for fields that Postern does not implement. place identifies
// m in warnings, such as "GET /pets". It may be "" if the location is obvious to the client.
func (f *GapSearch) Add(place string, m proto.Message) {
	if r := m.ProtoReflect(); r.IsValid() {
		f.searchMessage(place, r)
	}
}

func (f *GapSearch) searchMessage(place string, m protoreflect.Message) {
	for _, way := range f.gaps.fieldsToVisit(m.Descriptor()) {
		fd := way.field
		if !m.Has(fd) {
			continue
		}
		if way.warning != nil {
			if text := way.warning(m.Interface()); text != "" {
				f.addWarning(text, place)
			}
		}
		if !way.hasNestedGaps {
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
				f.searchMessage(place, value.Map().Get(key).Message())
			}
		case fd.IsList():
			for j := range value.List().Len() {
				f.searchMessage(place, value.List().Get(j).Message())
			}
		default:
			f.searchMessage(place, value.Message())
		}
	}
}

func (f *GapSearch) addWarning(text, place string) {
	places, known := f.locations[text]
	if !known {
		f.texts = append(f.texts, text)
	}
	if f.locations == nil {
		f.locations, f.seen = map[string][]string{}, map[[2]string]bool{}
	}
	if at := [2]string{text, place}; place != "" && !f.seen[at] {
		places, f.seen[at] = append(places, place), true
	}
	f.locations[text] = places
}

// maxWarningLocations is the maximum number of locations, such as "GET /pets", that one warning lists.
const maxWarningLocations = 3

// Warnings returns one warning for each unimplemented field that the search has found.
func (f *GapSearch) Warnings() []string {
	var out []string
	for _, text := range f.texts {
		places := f.locations[text]
		more := ""
		if n := len(places) - maxWarningLocations; n > 0 {
			places, more = places[:maxWarningLocations], fmt.Sprintf(" and %d more", n)
		}
		if len(places) > 0 {
			text += " (" + strings.Join(places, ", ") + more + ")"
		}
		out = append(out, text)
	}
	return out
}
