package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/posternhq/postern/chaos/history"
)

// linearizable checks guarantee 2. The load never writes the same value twice to a register that it reads.
// The history is therefore linearizable unless a read returned a value that was never written, or two
// values each precede the other (Gibbons and Korach, Testing Shared Memories, 1997).
type linearizable struct {
	first
	registers map[string]map[string]*value
	// done is set when the history is complete. Until then, the write of a value that was read may still be
	// in flight.
	done bool
}

// value describes one value of a register. It contains the value's write and, among all operations that
// wrote or read the value, the first to end and the last to begin. A write without a response has no end:
// it may take effect at any later time, or never.
type value struct{ write, ended, began *history.Line }

func (c *linearizable) add(l history.Line) {
	if l.Kind != history.Read && l.Kind != history.Write || l.Outcome == history.Failed || isAssociation(l) {
		return
	}
	if l.Outcome == history.Refused || l.Outcome != history.OK && l.Kind == history.Read {
		// The operation reveals nothing about the register.
		return
	}
	c.saw()
	values := c.registers[l.Key]
	if values == nil {
		never := &history.Line{Kind: history.Write, Key: l.Key, Call: math.MinInt64, Return: math.MinInt64}
		values = map[string]*value{"": {never, never, never}}
		c.registers[l.Key] = values
	}
	v := values[l.Value]
	if v == nil {
		v = &value{began: &l}
		values[l.Value] = v
	}
	if l.Kind == history.Write {
		if v.write != nil {
			// The value was written before. That happens only for keys that are never read, such as the
			// alternating policy, so the write can be ignored.
			return
		}
		v.write = &l
	}
	if l.Outcome == history.OK && (v.ended == nil || l.Return < v.ended.Return) {
		v.ended = &l
	}
	if l.Call > v.began.Call {
		v.began = &l
	}
}

func (c *linearizable) verdict() Verdict {
	for _, key := range slices.Sorted(maps.Keys(c.registers)) {
		if evidence := contradiction(c.registers[key], c.done); evidence != nil {
			slices.SortFunc(evidence, func(a, b history.Line) int { return cmp.Compare(a.Call, b.Call) })
			c.violated(fmt.Sprintf("no order of the operations on %s explains their answers", key), evidence...)
		}
	}
	return c.first.verdict()
}

// contradiction returns a set of operations on one register that cannot be linearized, or nil if there is
// none.
func contradiction(values map[string]*value, done bool) []history.Line {
	var sorted []*value
	for _, v := range values {
		if v.ended != nil {
			sorted = append(sorted, v)
		}
	}
	slices.SortFunc(sorted, func(a, b *value) int {
		return cmp.Or(cmp.Compare(a.ended.Return, b.ended.Return), cmp.Compare(a.ended.Value, b.ended.Value))
	})
	// longest is the visited value whose last read or write began latest. A contradiction is a visited
	// value that must come both before and after the current value. If any visited value is a
	// contradiction, longest is too, so comparing with longest is enough.
	var longest *value
	for _, v := range sorted {
		switch {
		case v.write == nil && done:
			return []history.Line{*v.ended}
		case v.write != nil && v.ended.Return < v.write.Call:
			return []history.Line{*v.ended, *v.write}
		}
		if longest != nil && longest.before(v) && v.before(longest) {
			return evidence(longest, v)
		}
		if longest == nil || v.began.Call > longest.began.Call {
			longest = v
		}
	}
	return nil
}

// before reports whether some read or write of the value v ended before some read or write of the value
// other began, so that v must come first.
func (v *value) before(other *value) bool { return v.ended.Return < other.began.Call }

// evidence returns the fewest operations that show that a and b each precede the other.
func evidence(a, b *value) []history.Line {
	lines := []*history.Line{a.ended, a.began, b.ended, b.began}
	for _, between := range lines[2:] {
		if between.Outcome == history.OK && a.ended.Return < between.Call && between.Return < a.began.Call {
			lines = []*history.Line{a.ended, between, a.began}
			break
		}
	}
	var out []history.Line
	for _, l := range lines {
		if l.Call != math.MinInt64 {
			out = append(out, *l)
		}
	}
	return out
}
