package diff

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Verdict is the overall result of a comparison.
type Verdict string

const (
	// Equal means that both policies allow the same requests.
	Equal Verdict = "equal"
	// Different means that one policy allows a request that the other does not. The Result contains an
	// example.
	Different Verdict = "different"
	// Unknown means that no differing request was found, but equality was not proven either.
	Unknown Verdict = "unknown"
)

// Result is the result of a comparison.
type Result struct {
	Verdict Verdict `json:"verdict"`
	// Reason says why the checks in Undecided could not be completed, for example because the work budget
	// ran out.
	Reason string `json:"reason,omitempty"`
	// Undecided lists the kinds of difference that were neither found nor ruled out, by the JSON names of
	// the fields below, such as "newly_allowed". It can be non-empty even if the Verdict is Different.
	Undecided    []string `json:"undecided,omitempty"`
	NewlyAllowed *Witness `json:"newly_allowed,omitempty"`
	NewlyDenied  *Witness `json:"newly_denied,omitempty"`
	// NewlyExplicit is a request that the new policy denies explicitly and the old
	// one implicitly; NewlySilent is the reverse. This matters only if another
	// policy allows the request, and affects the Verdict only with an Attachment.
	NewlyExplicit *Witness `json:"newly_explicit,omitempty"`
	NewlySilent   *Witness `json:"newly_silent,omitempty"`
	// More holds examples of the other statements that change access, by the JSON names of the fields above. MayHaveMore is true if
	// the search for them was cut short. Both need Options.EachStatement.
	More        map[string][]*Witness `json:"more,omitempty"`
	MayHaveMore bool                  `json:"may_have_more,omitempty"`
}

// Witness is an example request that the two policies decide differently, simplified as far as possible.
type Witness struct {
	Request policy.Query `json:"request"`
	Old     Outcome      `json:"old"`
	New     Outcome      `json:"new"`
	// When says what else must hold for the caller's access to change, unless the decisions show that.
	When string `json:"when,omitempty"`
	// Hypothetical is true if the example is an API call that no real client could make, and no realistic
	// call was found that shows the same difference. The difference may then not matter in practice.
	Hypothetical bool `json:"hypothetical,omitempty"`
}

// Summary describes the example request on one line, for logs.
func (w *Witness) Summary() string {
	var b strings.Builder
	b.WriteString(w.principal() + " " + w.Request.Action + " " + w.Request.Resource)
	for _, key := range slices.Sorted(maps.Keys(w.Request.Context)) {
		fmt.Fprintf(&b, " %s=%s", key, strings.Join(w.texts(key), ","))
	}
	fmt.Fprintf(&b, ": old %s, new %s%s", w.Old, w.New, hypothetical(w))
	return b.String()
}

func (w *Witness) principal() string {
	if w.Request.Principal == "" {
		return "anonymous"
	}
	return shown(w.Request.Principal)
}

// shown returns text as it is, or quoted if it could be misread or contains
// characters that a terminal does not show.
func shown(text string) string {
	if text == "" || strings.ContainsAny(text, " ,\"") || strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

// texts returns the values of a key, quoted where they could be misread.
func (w *Witness) texts(key string) []string {
	out := slices.Clone(w.Request.Context[key])
	for i, v := range out {
		out[i] = shown(v)
	}
	return out
}

// Outcome is one policy's decision on an example request.
type Outcome struct {
	policy.Decision
	// Sid is the Sid of the deciding statement.
	Sid string
	// NoPolicy is true if an API or endpoint has no policy, which can admit callers.
	NoPolicy bool
}

// MarshalJSON writes the effect as allow, explicit-deny or implicit-deny.
func (o Outcome) MarshalJSON() ([]byte, error) {
	out := struct {
		Decision  string `json:"decision"`
		Statement *int   `json:"statement,omitempty"`
		Sid       string `json:"sid,omitempty"`
		Delegated bool   `json:"delegated,omitempty"`
		NoPolicy  bool   `json:"no_policy,omitempty"`
	}{NoPolicy: o.NoPolicy, Decision: effectWords[o.Effect], Sid: o.Sid, Delegated: o.Delegated}
	if o.Statement >= 0 {
		out.Statement = &o.Statement
	}
	return json.Marshal(out)
}

var effectWords = map[policy.Effect]string{policy.Allow: "allow", policy.ExplicitDeny: "explicit-deny", policy.Silent: "implicit-deny"}

// String returns text such as: allow by statement 0 (Endpoints).
func (o Outcome) String() string {
	if o.NoPolicy {
		return "no policy"
	}
	s := effectWords[o.Effect]
	if o.Statement >= 0 {
		s += fmt.Sprintf(" by statement %d", o.Statement)
	}
	if o.Sid != "" {
		s += " (" + shown(o.Sid) + ")"
	}
	if o.Delegated {
		s += ", to the account only"
	}
	return s
}

// String returns the result as several lines of text, ending in a line break.
func (r Result) String() string {
	var b strings.Builder
	b.WriteString(string(r.Verdict))
	switch {
	case r.Verdict == Equal && (r.NewlyExplicit != nil || r.NewlySilent != nil):
		b.WriteString(": both policies allow the same requests, but deny some with another effect\n")
	case r.Verdict == Equal:
		b.WriteString(": both policies allow the same requests\n")
	case r.Verdict == Unknown:
		b.WriteString(": " + r.Reason + "\n")
	case r.NewlyAllowed == nil && r.NewlyDenied == nil:
		b.WriteString(": only one policy denies some requests explicitly, " +
			"which decides if a Lambda authorizer or an IAM policy allows them\n")
	default:
		b.WriteByte('\n')
	}
	for _, d := range directions {
		title := strings.ReplaceAll(d.name, "_", " ")
		switch w := *d.slot(&r); {
		case w != nil:
			for _, w := range slices.Concat([]*Witness{w}, r.More[d.name]) {
				fmt.Fprintf(&b, "\n%s:%s\n", title, hypothetical(w))
				w.write(&b)
			}
		case r.Verdict != Unknown && slices.Contains(r.Undecided, d.name):
			fmt.Fprintf(&b, "\n%s: unknown: %s\n", title, r.Reason)
		}
	}
	if r.MayHaveMore {
		b.WriteString("\nFurther statements may change access.\n")
	}
	return b.String()
}

func hypothetical(w *Witness) string {
	if w.Hypothetical {
		return " (such requests don't occur at an edge)"
	}
	return ""
}

func (w *Witness) write(b *strings.Builder) {
	q := &w.Request
	line := func(name, value string) { fmt.Fprintf(b, "  %-10s %s\n", name, value) }
	line("principal", w.principal())
	line("action", shown(q.Action))
	line("resource", shown(q.Resource))
	if q.Account != "" {
		line("account", shown(q.Account))
	}
	for _, key := range slices.Sorted(maps.Keys(q.Context)) {
		if len(q.Context[key]) == 0 {
			fmt.Fprintf(b, "  %s absent\n", shown(key))
			continue
		}
		fmt.Fprintf(b, "  %s = %s\n", shown(key), strings.Join(w.texts(key), ", "))
	}
	line("old", w.Old.String())
	line("new", w.New.String())
	if w.When != "" {
		line("if", w.When)
	}
}
