package policy

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func randomText(random *rand.Rand, alphabet []string, maxLength int) string {
	var b strings.Builder
	for range random.IntN(maxLength + 1) {
		b.WriteString(alphabet[random.IntN(len(alphabet))])
	}
	return b.String()
}

// TestIndexLosesNoPattern compares the index with trying each pattern, on a small alphabet in which patterns overlap.
func TestIndexLosesNoPattern(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	letters := []string{"a", "b", "/", "é", "\x00", "orders"}
	withWildcards := append([]string{"*", "?"}, letters...)
	for round := range 400 {
		format := []string{"%s", "*%s", "*%s*", "prod/*%s*"}[round%4]
		patterns := make([]pattern, 1+random.IntN(batchSize))
		entries := make([]indexEntry, len(patterns))
		var texts []string
		for i := range patterns {
			source := fmt.Sprintf(format, randomText(random, withWildcards, 9))
			patterns[i] = parsePattern(source, true, false)
			entries[i] = indexEntry{pattern: &patterns[i], rules: 1 << i}
			texts = append(texts, strings.NewReplacer("*", randomText(random, letters, 3), "?", "é").Replace(source))
		}
		index := newPatternIndex(entries)
		for _, text := range texts {
			var want uint64
			for i := range patterns {
				want = setOrClearBit(want, 1<<i, patterns[i].match(text, nil))
			}
			if got := ^index.clearMatching(text, nil, allRules); got != want || want == 0 {
				t.Fatalf("round %d: %q matches the patterns %b, want %b", round, text, got, want)
			}
		}
	}
}

func (x *patternIndex) largestLeaf() int {
	if x.split == nil {
		return len(x.entries)
	}
	n := x.split.rest.largestLeaf()
	for i := range x.split.branches {
		n = max(n, x.split.branches[i].largestLeaf())
	}
	return n
}

// TestIndexSeparatesOrdinaryPatterns checks that long lists are not tried one by one, and that each entry is found.
func TestIndexSeparatesOrdinaryPatterns(t *testing.T) {
	const n = 2 * maxScanBranches
	for _, format := range []string{
		"execute-api:/*/GET/service-%d/*",
		"execute-api:/*/%d/*",
		"arn:aws:execute-api:us-east-1:111122223333:abcde12345/prod/GET/%d",
		"arn:aws:execute-api:*:*:*/prod/GET/*.%d",
		"arn:aws:execute-api:*:%012d:*",
		"execute-api:/*/GET/${aws:username}/v?/%d/*",
	} {
		var e element
		for i := range n {
			e.values = append(e.values, entry{text: fmt.Sprintf(format, i)})
		}
		set := (&compiler{variables: true}).compileResources(&e)
		if size := set.index.largestLeaf(); size > 2*fewPatterns {
			t.Errorf("%s: a leaf has %d patterns", format, size)
		}
		var r Request
		r.Set(KeyUsername, "ana")
		fill := strings.NewReplacer(shortForm, "arn:aws:execute-api:r:1:api/", "*", "x", "?", "1", "${aws:username}", "ana")
		for i := range n + 10 {
			r.Resource = []byte(fill.Replace(fmt.Sprintf(format, i)))
			if got := set.match(&r); got != (i < n) {
				t.Fatalf("%s: matching %s returns %v", format, r.Resource, got)
			}
		}
	}
}
