package policy

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
)

// TestHasPrefix changes each byte of strings of every length around the word boundaries.
func TestHasPrefix(t *testing.T) {
	const text = "arn:aws:execute-api:us-east-1:111122223333:abcde12345/prod/GET/pets/1234567"
	for n := range len(text) {
		for at := range len(text) {
			changed := text[:at] + "#" + text[at+1:]
			for _, s := range []string{changed, changed[:n], text[:at], text[at:]} {
				if hasPrefix(s, text[:n]) != strings.HasPrefix(s, text[:n]) || hasSuffix(s, text[n:]) != strings.HasSuffix(s, text[n:]) {
					t.Fatalf("%q is compared wrongly with %q or %q", s, text[:n], text[n:])
				}
			}
		}
	}
}

// TestMaskSet covers short values, values that differ at the end, and values for which no multiplier exists.
func TestMaskSet(t *testing.T) {
	for _, format := range []string{"%d", "vpce-%017x", "arn:aws:iam::%012d:role/operators"} {
		var lists []valueList
		for n := range 2 * fewMasks {
			s := newMaskSet(lists)
			for i := range 2 * fewMasks {
				want := uint64(1) << i & (1<<n - 1)
				if got := s.rulesWithValue(fmt.Sprintf(format, i)); got != want || s.rulesWithValue("") != 0 {
					t.Fatalf("%s with %d values: value %d has the rules %b, want %b", format, n, i, got, want)
				}
			}
			lists = append(lists, valueList{&stringSet{few: []string{fmt.Sprintf(format, n)}}, 1 << n})
		}
	}
}

// TestRanges4 compares the search with netip at both ends of random, overlapping prefixes.
func TestRanges4(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	octet := func() byte { return []byte{0, 10, 128, 255}[random.IntN(4)] }
	for range 200 {
		all := make([]prefixMask, 1+random.IntN(fewPrefixes))
		for i := range all {
			a := netip.AddrFrom4([4]byte{octet(), octet(), octet(), octet()})
			all[i] = prefixMask{netip.PrefixFrom(a, random.IntN(33)).Masked(), 1 << i}
		}
		ranges := newIPv4Ranges(all)
		for _, p := range all {
			for _, a := range []netip.Addr{p.prefix.Addr().Prev(), p.prefix.Addr(), lastAddr(p.prefix), lastAddr(p.prefix).Next()} {
				var want uint64
				for _, other := range all {
					if other.prefix.Contains(a) {
						want |= other.rules
					}
				}
				if a.IsValid() && rulesForIPv4(ranges, ipv4ToUint32(a)) != want {
					t.Fatalf("%s in %v: got %b, want %b", a, all, rulesForIPv4(ranges, ipv4ToUint32(a)), want)
				}
			}
		}
	}
}

func TestIndexOf(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	letters := []string{"a", "`", "\x00", "\xe1"}
	for range 20_000 {
		s := randomText(random, letters, 40)
		piece := randomText(random, letters, 5) + "a"
		if got, want := indexOf(s, piece), strings.Index(s, piece); got != want {
			t.Fatalf("indexOf(%q, %q) = %d, want %d", s, piece, got, want)
		}
	}
}

// TestFoldAgreesWithEqualFold includes the neighbours of the letters in ASCII, and letters with three cases.
func TestFoldAgreesWithEqualFold(t *testing.T) {
	characters := strings.Split("@AZ[`az{kK\u212asS\u017fσςΣıiIİé\xff", "")
	const padding = "Nine-Byte"
	for at := range len(padding) {
		for _, a := range characters {
			for _, b := range characters {
				s := padding[:at] + a + padding[at:]
				other := strings.ToLower(padding[:at]) + b + padding[at:]
				want := strings.EqualFold(s, other)
				p := parseFoldedPattern(other, false)
				if p.match(s, nil) != want || (foldString(s) == foldString(other)) != want {
					t.Fatalf("%q and %q: want equal = %v", s, other, want)
				}
			}
		}
	}
}
