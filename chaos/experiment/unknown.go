package experiment

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// unknownKey is a key that Postern does not know, in a map that may also contain the keys of other tools.
type unknownKey struct {
	document.Field
	// in describes the map, and step is the activity that contains the key, or nil.
	in   string
	step *document.Value
}

// position identifies a value of the file, even if a YAML alias repeats the value.
type position struct{ line, column int }

func positionOf(v *document.Value) position { return position{v.Line, v.Column} }

var (
	// checkWords are the words by which a key states a condition.
	checkWords = strings.Fields(`hypothesis hypotheses steady steadystate probe probes tolerance tolerances tolerate
		threshold thresholds expect expects expected expectation expectations assert asserts assertion assertions
		check checks verify verification validate validation criteria condition conditions limit limits bound bounds
		max maximum min minimum must should slo slos guarantee guarantees invariant invariants safeguard safeguards`)
	// descriptiveWords are the words by which a key of a probe is known not to be its tolerance.
	descriptiveWords = strings.Fields(`description title summary comment comments note notes label labels tag tags id
		owner author team ticket link links doc docs metadata annotations timeout`)
	wordOfKey = pattern.Lazy(`[A-Z]?[a-z]+|[A-Z]+`)
)

func (k unknownKey) hasWord(words ...string) bool {
	return slices.ContainsFunc(wordOfKey().FindAllString(k.Key, -1), func(word string) bool {
		return slices.Contains(words, strings.ToLower(word))
	})
}

// judgeUnknownKeys refuses the keys that hold a step or a condition, because a run would pass without them. Other
// keys get a note. A key whose steps all run elsewhere only defines YAML anchors.
func (p *parser) judgeUnknownKeys() {
	for _, k := range p.unknownKeys {
		steps := providersIn(k.Value)
		neverRuns := slices.ContainsFunc(steps, func(at position) bool { return !p.parsedProviders[at] })
		switch {
		case neverRuns:
			p.errorf(k.At, "unknown key %q, so its steps would never run: %s", k.Key, k.advice())
		case k.step == nil && slices.ContainsFunc(clusterKeys, func(key string) bool { return k.Value.Get(key) != nil }):
			p.errorf(k.At, "%q does nothing here: its settings belong %s", k.Key, underCluster)
		case len(steps) == 0 && k.mayBeCondition():
			p.errorf(k.At, "unknown key %q, so nothing would check it: %s", k.Key, k.advice())
		default:
			p.notef(k.At, "the key %q of %s is ignored", k.Key, k.in)
		}
	}
}

// providersIn returns the position of the type of each step's provider inside a value.
func providersIn(v *document.Value) (found []position) {
	if kind := v.Get("provider").Get("type"); kind != nil {
		return []position{positionOf(kind)}
	}
	for _, item := range v.Items {
		found = append(found, providersIn(item)...)
	}
	for _, f := range v.Fields {
		found = append(found, providersIn(f.Value)...)
	}
	return found
}

func (k unknownKey) mayBeCondition() bool {
	switch tolerance := k.step.Get("tolerance"); {
	case strings.HasPrefix(k.Key, "x-"):
		return false
	case tolerance != nil && equalJSON(tolerance.Any(), k.Value.Any()):
		return false
	case tolerance == nil && textOf(k.step.Get("type")) == "probe" && !k.hasWord(descriptiveWords...):
		return true
	}
	return k.hasWord(checkWords...)
}

// advice names the key that the author has probably meant.
func (k unknownKey) advice() string {
	const otherwise = ", or begin the key with x- if it is only a remark"
	switch {
	case k.in == "a reference":
		return "a reference repeats its step unchanged, so write a new step with its own tolerance"
	case k.step != nil:
		return "write tolerance beside the provider" + otherwise
	case k.in == "the hypothesis":
		return "list the checks under probes, each with its tolerance"
	case k.hasWord("safeguard", "safeguards", "stop", "abort"):
		return "write the control " + safeguardsModule + " under controls"
	case k.hasWord(checkWords...):
		return "write steady-state-hypothesis, with a title and probes"
	}
	return "steps belong under method, rollbacks or steady-state-hypothesis"
}
