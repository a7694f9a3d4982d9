package fleet

// scan extracts the few fields that an edge needs from a SubscribeResponse as the parts of the message arrive.
type scan struct {
	// kind is the protobuf field number of the message's type: 1 for snapshot, 2 for current, 3 for refused
	// and 4 for query.
	kind  int
	index uint64
	more  bool
	// changes counts the resources and removals in the message.
	changes int

	state uint8
	field int
	value uint64
	shift uint
	skip  uint64
}

const (
	atTag uint8 = iota
	atVarint
	atLength
	skipping
)

func (s *scan) read(part []byte) {
	for len(part) > 0 {
		if s.state == skipping {
			n := min(s.skip, uint64(len(part)))
			part, s.skip = part[n:], s.skip-n
			if s.skip == 0 {
				s.state = atTag
			}
			continue
		}
		b := part[0]
		part = part[1:]
		s.value |= uint64(b&0x7f) << s.shift
		if s.shift += 7; b&0x80 != 0 {
			continue
		}
		value := s.value
		s.value, s.shift = 0, 0
		switch s.state {
		case atTag:
			s.field = int(value >> 3)
			switch value & 7 {
			case 0:
				s.state = atVarint
			case 1:
				s.state, s.skip = skipping, 8
			case 2:
				s.state = atLength
			case 5:
				s.state, s.skip = skipping, 4
			}
		case atVarint:
			s.state = atTag
			switch {
			case s.kind == 1 && s.field == 8:
				s.more = value != 0
			case s.field == 1:
				// This field is the version in a Snapshot or Current message.
				s.index = value
			}
		case atLength:
			if s.state = atTag; s.kind == 0 {
				// Record the message's type, and continue scanning inside the nested message.
				s.kind = s.field
				continue
			}
			if s.kind == 1 && (s.field == 3 || s.field == 4) {
				s.changes++
			}
			if s.skip = value; value > 0 {
				s.state = skipping
			}
		}
	}
}
