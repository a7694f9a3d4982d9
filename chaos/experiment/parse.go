package experiment

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/file/document"
)

// maxBytes limits the size of an experiment file. Real files are far smaller.
const maxBytes = 4 << 20

// Parse reads an experiment. It returns all errors, ordered by position.
func Parse(text []byte) (*Experiment, []*document.Error) { return Options{}.Parse(text) }

// Options controls how an experiment is parsed.
type Options struct {
	// SkipControls skips the controls that Postern cannot run. Otherwise such controls are errors.
	SkipControls bool
	// Variables are settings that the command line gives.
	Variables map[string]any
}

// Parse reads an experiment, as the function Parse does.
func (o Options) Parse(text []byte) (*Experiment, []*document.Error) {
	root, err := document.Parse(text, maxBytes)
	if err != nil {
		return nil, []*document.Error{err.(*document.Error)}
	}
	p := &parser{Options: o, named: map[string]*Activity{}, filled: map[*document.Value]bool{}}
	e := p.experiment(root)
	e.Notes = ordered(p.notes)
	if len(p.mistakes) > 0 {
		return nil, ordered(p.mistakes)
	}
	return e, nil
}

// ordered sorts errors by position, and removes duplicates.
func ordered(all []*document.Error) []*document.Error {
	slices.SortStableFunc(all, func(a, b *document.Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return slices.CompactFunc(all, func(a, b *document.Error) bool { return *a == *b })
}

// parser collects errors. After an error, it continues with the next key.
type parser struct {
	Options
	mistakes []*document.Error
	notes    []*document.Error
	named    map[string]*Activity
	refs     []reference
	programs []use
	places   []place
	// filled marks the strings in which only Postern expands ${name}, such as URLs and pauses. An undefined
	// name there must come from the command line, because no shell will expand it.
	filled map[*document.Value]bool
}

// use is a position in the file that refers to a program or a setting.
type use struct {
	name string
	at   *document.Value
}

// reference is an activity that refers to another activity by name.
type reference struct {
	name string
	at   *document.Value
	into **Activity
}

func (p *parser) wrong(v *document.Value, format string, args ...any) {
	p.mistakes = append(p.mistakes, v.Errorf(format, args...))
}

func (p *parser) note(v *document.Value, format string, args ...any) {
	p.notes = append(p.notes, v.Errorf(format, args...))
}

func (p *parser) experiment(v *document.Value) *Experiment {
	e := &Experiment{Document: v, Configuration: map[string]Setting{}, Secrets: map[string]map[string]Setting{},
		Runtime: Runtime{Hypothesis: BeforeAndAfter, Every: time.Second, Rollbacks: RollbackDefault}}
	ok := p.shared(v, "an experiment", keys{
		"title":       p.text(&e.Title, "the title"),
		"description": p.text(&e.Description, "the description"),
		"version":     nil,
		"tags": func(v *document.Value) {
			p.each(v, "tags", func(v *document.Value) {
				var tag string
				p.text(&tag, "a tag")(v)
				e.Tags = append(e.Tags, tag)
			})
		},
		"configuration": func(v *document.Value) { e.Configuration = p.settings(v, "the configuration") },
		"secrets": func(v *document.Value) {
			if v.Kind != document.Map {
				p.wrong(v, "secrets must be keys with values, not %s", v.Kind)
				return
			}
			for _, f := range v.Fields {
				e.Secrets[f.Key] = p.settings(f.Value, "the secrets of "+f.Key)
			}
		},
		"steady-state-hypothesis": func(v *document.Value) { e.Hypothesis = p.hypothesis(v) },
		"method":                  func(v *document.Value) { e.Method = p.activities(v, "the method") },
		"rollbacks":               func(v *document.Value) { e.Rollbacks = p.activities(v, "the rollbacks") },
		"runtime":                 func(v *document.Value) { p.runtime(v, &e.Runtime) },
		"controls":                func(v *document.Value) { p.controls(v, e) },
		"contributions":           nil,
		"dry": func(v *document.Value) {
			p.wrong(v, "dry is a key of activities: an experiment that has it would do everything")
		},
		"extensions": func(v *document.Value) { p.extensions(v, e) },
	})
	if ok {
		for _, key := range []string{"title", "method"} {
			if v.Get(key) == nil {
				p.need(v, key, "the experiment has no %s", key)
			}
		}
	}
	for _, ref := range p.refs {
		if *ref.into = p.named[ref.name]; *ref.into == nil {
			p.wrong(ref.at, "no activity has the name %q", ref.name)
		}
	}
	judging := []*Activity{}
	if e.Hypothesis != nil {
		judging = append(judging, e.Hypothesis.Probes...)
	}
	for _, s := range e.Safeguards {
		judging = append(judging, s.Probe)
	}
	for _, a := range judging {
		if a != nil && a.Dry {
			p.note(a.At, "%q is dry, so it checks nothing", a.Name)
		}
	}
	for _, use := range p.programs {
		if !slices.ContainsFunc(e.Programs, func(o *Program) bool { return o.Name == use.name }) {
			p.wrong(use.at, "no program has the name %q: the extension postern lists them", use.name)
		}
	}
	p.known(e)
	return e
}

func (p *parser) runtime(v *document.Value, r *Runtime) {
	p.own(v, "runtime", keys{
		"hypothesis": func(v *document.Value) {
			p.own(v, "the runtime of the hypothesis", keys{
				"strategy": func(v *document.Value) {
					r.Hypothesis = Strategy(p.oneOf(v, "the strategy", Strategies...))
				},
				"frequency": p.frequency(&r.Every),
				"fail_fast": p.bool(&r.FailFast, "fail_fast"),
			})
		},
		"rollbacks": func(v *document.Value) {
			p.own(v, "the runtime of the rollbacks", keys{
				"strategy": func(v *document.Value) {
					r.Rollbacks = RollbackStrategy(p.oneOf(v, "the strategy", RollbackStrategies...))
				},
			})
		},
	})
}

// frequency returns the parser for the key "frequency". Despite its name, Chaos Toolkit defines the value
// as the time between two checks.
func (p *parser) frequency(into *time.Duration) func(*document.Value) {
	return func(v *document.Value) {
		f, ok := v.Float()
		if !ok || f <= 0 || f > 1e6 {
			p.wrong(v, "the frequency must be the number of seconds between two checks")
		}
		*into = time.Duration(f * float64(time.Second))
	}
}

func (p *parser) hypothesis(v *document.Value) *Hypothesis {
	if v.IsNull() {
		return nil
	}
	h := &Hypothesis{}
	p.shared(v, "the hypothesis", keys{
		"title":    p.text(&h.Title, "the title"),
		"probes":   func(v *document.Value) { h.Probes = p.activities(v, "the probes") },
		"controls": p.noControls,
	})
	if len(h.Probes) == 0 {
		p.need(v, "probes", "the hypothesis has no probes, so nothing would be checked")
	}
	for _, a := range h.Probes {
		if a != nil {
			p.judges(a, "a hypothesis has probes only")
		}
	}
	return h
}

// judges reports an error unless the activity can serve as a check in the hypothesis or a safeguard. Such
// an activity must be a probe, and must have a tolerance unless it checks a guarantee. If the activity is
// an action, why is appended to the error message.
func (p *parser) judges(a *Activity, why string) {
	switch {
	case a.Action:
		p.wrong(a.At, "%q is an action: %s", a.Name, why)
	case a.Tolerance == nil && (a.Provider.Postern == nil || a.Provider.Postern.Measures()):
		p.need(a.At, "tolerance", "the probe %q has no tolerance, so nothing says which result is well", a.Name)
	}
}

func (p *parser) activities(v *document.Value, what string) []*Activity {
	if v.IsNull() || v.Kind != document.List {
		p.each(v, what, nil)
		return nil
	}
	all := make([]*Activity, len(v.Items))
	for i, item := range v.Items {
		if ref := item.Get("ref"); ref != nil {
			p.shared(item, "a reference", keys{"ref": nil, "type": nil, "name": nil})
			p.refs = append(p.refs, reference{ref.Text, ref, &all[i]})
			continue
		}
		all[i] = p.activity(item, p.shared, nil)
	}
	return all
}

// activity parses an action or a probe. read decides how unknown keys are treated: p.own rejects them, and
// p.shared tolerates the keys of other tools. more lists additional keys that the caller allows.
func (p *parser) activity(v *document.Value, read func(*document.Value, string, keys) bool, more keys) *Activity {
	a := &Activity{At: v}
	known := keys{
		"name":       p.text(&a.Name, "the name"),
		"type":       func(v *document.Value) { a.Action = p.oneOf(v, "the type", "action", "probe") == "action" },
		"background": p.bool(&a.Background, "background"),
		"provider":   func(v *document.Value) { p.provider(v, a) },
		"tolerance":  func(v *document.Value) { a.Tolerance = p.tolerance(v) },
		"setting": func(v *document.Value) {
			if a.Setting = v.Text; !placeholder("${" + v.Text + "}") {
				p.wrong(v, "setting must be the name under which later steps find the output, as ${name}")
			}
		},
		"controls":      p.noControls,
		"secrets":       nil,
		"configuration": nil,
		"dry":           p.bool(&a.Dry, "dry"),
		// Accept the key ref without reading it here. The caller has already handled references to other
		// activities.
		"ref": nil,
		"pauses": func(v *document.Value) {
			if !v.IsNull() {
				p.own(v, "pauses", keys{"before": p.seconds(&a.Before, "the pause"), "after": p.seconds(&a.After, "the pause")})
			}
		},
	}
	maps.Copy(known, more)
	if !read(v, "an activity", known) {
		return a
	}
	switch {
	case v.Get("type") == nil:
		p.need(v, "type", "the activity has no type: action or probe")
	case a.Name == "":
		p.need(v, "name", "the activity has no name")
	case v.Get("provider") == nil:
		p.need(v, "provider", "%q has no provider", a.Name)
	}
	if t := a.Tolerance; t != nil && t.Target != "" {
		p.target(v.Get("tolerance").Get("target"), a.Provider)
	}
	if a.Tolerance != nil {
		p.applies(v.Get("tolerance"), a.Tolerance, a.Provider)
	}
	if a.Name != "" {
		p.named[a.Name] = a
	}
	return a
}
