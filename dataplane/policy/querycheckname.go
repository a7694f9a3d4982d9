package policy

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// This file finds misspelt condition keys in queries.

// globalKeys maps the lower-case names of AWS's global condition keys to the spelling that messages use.
var globalKeys = func() map[string]string {
	keys := map[string]string{}
	others := []string{
		"aws:PrincipalOrgPaths", "aws:ResourceOrgID", "aws:ResourceOrgPaths", "aws:SourceIdentity", "aws:SourceOwner", "aws:TagKeys",
	}
	for _, name := range slices.Concat(keyNames[:], others, slices.Collect(maps.Keys(unsetKeys))) {
		keys[strings.ToLower(name)] = name
	}
	return keys
}()

// tagKeys are the global condition keys that are followed by a slash and the name of a tag.
var tagKeys = []string{"aws:PrincipalTag", "aws:RequestTag", "aws:ResourceTag"}

// maxCachedNames limits QueryChecker.names, because a stream of queries can contain any number of names.
const maxCachedNames = 1024

// keyNameCheck describes the name of a condition key that has no Key constant.
type keyNameCheck struct {
	// mistake says why no request has the key. It is empty if a request may have the key.
	mistake string
	// resembles lists, in lower case, the similar keys that the policies test.
	resembles []string
}

func (k *queryCheck) checkKeyName(name string) {
	found, cached := k.names[name]
	if !cached {
		found = k.examineKeyName(name)
		if len(k.names) < maxCachedNames {
			k.names[name] = found
		}
	}
	if found.mistake != "" {
		k.report("no request has the key %q; %s", name, found.mistake)
		return
	}
	for _, similar := range found.resembles {
		if _, stated := k.context[similar]; !stated {
			k.report("the policy does not test %q, but tests the similar key %s; correct the name, or give that key an empty list",
				name, k.tested[similar])
			return
		}
	}
}

func (c *QueryChecker) examineKeyName(name string) keyNameCheck {
	lower := strings.ToLower(name)
	if globalKeys[lower] != "" {
		return keyNameCheck{}
	}
	stem, tag, isTag := strings.Cut(lower, "/")
	candidates := slices.Sorted(maps.Values(globalKeys))
	if isTag {
		candidates = tagKeys
	}
	if meant := closestKey(stem, candidates); meant != "" && !strings.EqualFold(meant, stem) {
		if isTag {
			meant += "/" + tag
		}
		return keyNameCheck{mistake: "did you mean " + meant + "?"}
	}
	if hasSpaceOrNonASCII(stem) {
		return keyNameCheck{mistake: "it contains " + oddCharacters}
	}
	if c.tested[lower] != "" {
		return keyNameCheck{}
	}
	if !strings.Contains(lower, ":") {
		return keyNameCheck{mistake: "a condition key begins with a prefix such as aws:"}
	}
	var found keyNameCheck
	for _, tested := range slices.Sorted(maps.Keys(c.tested)) {
		if isLikelyTypoOf(lower, tested) {
			found.resembles = append(found.resembles, tested)
		}
	}
	return found
}

// closestKey returns the candidate that a lower-case name most resembles, or "" if it resembles none. It ignores
// punctuation and a missing prefix aws:. A name with another prefix belongs to another service, and resembles none.
func closestKey(name string, candidates []string) string {
	prefix, _, found := strings.Cut(name, ":")
	if found && keepAlphanumeric(prefix) != "aws" {
		return ""
	}
	bare := strings.TrimPrefix(keepAlphanumeric(name), "aws")
	best := ""
	bestCost := maxTypos + 1
	for _, candidate := range candidates {
		other, global := strings.CutPrefix(strings.ToLower(candidate), "aws:")
		if cost := lookalike.EditDistance(bare, other); global && cost < bestCost {
			best = candidate
			bestCost = cost
		}
	}
	return best
}

// isLikelyTypoOf reports whether a name may be a mistake for the tested name. Both are in lower case.
func isLikelyTypoOf(name, tested string) bool {
	if lookalike.EditDistance(name, tested) <= maxTypos {
		return true
	}
	prefix, bare, _ := strings.Cut(name, ":")
	testedPrefix, testedBare, _ := strings.Cut(tested, ":")
	if prefix != testedPrefix {
		return bare == testedBare
	}
	// These are names with an added word, as in aws:SourceIpAddress, or with swapped words, as in aws:SourceVpcIp.
	added := prefix == "aws" && !strings.Contains(bare, "/") && strings.Contains(bare, testedBare)
	return added || slices.Equal(slices.Sorted(slices.Values([]byte(bare))), slices.Sorted(slices.Values([]byte(testedBare))))
}

// keepAlphanumeric returns the lower-case ASCII letters and the digits of s.
func keepAlphanumeric(s string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, s)
}
