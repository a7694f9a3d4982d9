package experiment

import (
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/file/document"
)

// Program is a program of the user that runs beside the whole experiment, from before the
// first check of the hypothesis until after the last one.
type Program struct {
	Name string
	Process
	At *document.Value
}

// Safeguard is a condition that is checked independently of the hypothesis. If it does not hold, the
// experiment is interrupted immediately.
type Safeguard struct {
	Probe *Activity
	// Every is the pause between two checks. If it is 0, there is a single check, which runs concurrently
	// with the experiment if Background is set, and before the experiment otherwise.
	Every      time.Duration
	Background bool
}

// extensions reads Postern's extension, and ignores the extensions of other tools.
func (p *parser) extensions(v *document.Value, e *Experiment) {
	p.each(v, "extensions", func(v *document.Value) {
		switch name := v.Get("name"); {
		case name == nil:
			p.need(v, "name", "the extension has no name")
		case name.Text == "postern":
			p.own(v, "the extension postern", keys{
				"name": nil,
				"programs": func(v *document.Value) {
					p.each(v, "programs", func(v *document.Value) { e.Programs = append(e.Programs, p.program(v, e.Programs)) })
				},
			})
		case near(name.Text, "postern"):
			p.wrong(name, "unknown extension %q: postern?", name.Text)
		default:
			p.note(v, "the extension %q is ignored", name.Text)
		}
	})
}

func (p *parser) program(v *document.Value, others []*Program) *Program {
	out := &Program{At: v}
	known := p.processKeys(&out.Process)
	known["name"] = p.text(&out.Name, "the name")
	known["type"] = nil
	known["timeout"] = func(v *document.Value) { p.note(v, "the timeout is ignored: a program runs as long as the experiment") }
	p.own(v, "a program", known)
	switch {
	case out.Path == "":
		p.need(v, "path", "the program has no path")
	case out.Name == "" || strings.ContainsAny(out.Name, " \t\n"):
		p.need(v, "name", "a program must have a name without spaces, by which steps can kill and pause it")
	case slices.ContainsFunc(others, func(o *Program) bool { return o.Name == out.Name }):
		p.wrong(v, "there are two programs with the name %q", out.Name)
	}
	return out
}

// safeguards is the Chaos Toolkit add-on control that stops experiments. It is the only control that
// Postern implements.
const safeguards = "chaosaddons.controls.safeguards"

// controls reads the experiment's top-level controls.
func (p *parser) controls(v *document.Value, e *Experiment) {
	p.each(v, "controls", func(v *document.Value) {
		if p.module(v) != safeguards {
			p.noControl(v)
			return
		}
		provider := v.Get("provider")
		arguments := provider.Get("arguments")
		if arguments.IsNull() {
			p.need(provider, "arguments", "the control has no arguments with probes")
			return
		}
		p.own(arguments, "the control", keys{"probes": func(v *document.Value) {
			p.each(v, "the probes", func(v *document.Value) { e.Safeguards = append(e.Safeguards, p.safeguard(v)) })
		}})
		if arguments.Get("probes").IsNull() {
			p.need(arguments, "probes", "the control has no probes, in the arguments of its provider")
		}
	})
}

// module returns the name of the Python module that implements a control.
func (p *parser) module(v *document.Value) string {
	name := ""
	p.shared(v, "a control", keys{"name": nil, "scope": nil, "automatic": nil, "ref": nil, "provider": func(v *document.Value) {
		p.shared(v, "the provider of a control", keys{"type": nil, "module": p.text(&name, "the module"), "arguments": nil, "secrets": nil})
	}})
	return name
}

func (p *parser) safeguard(v *document.Value) *Safeguard {
	s := &Safeguard{}
	if ref := v.Get("ref"); ref != nil {
		p.own(v, "a safeguard", keys{"ref": nil, "frequency": p.frequency(&s.Every), "background": p.bool(&s.Background, "background")})
		p.refs = append(p.refs, reference{ref.Text, ref, &s.Probe})
		return s
	}
	s.Probe = p.activity(v, p.own, keys{"frequency": p.frequency(&s.Every)})
	s.Background = s.Probe.Background
	p.judges(s.Probe, "a safeguard is a probe")
	return s
}

// noControls handles the key "controls" on an activity or the hypothesis. Postern can't run these Chaos
// Toolkit plug-ins, so each is an error, or usually just a note if SkipControls is set.
func (p *parser) noControls(v *document.Value) {
	p.each(v, "controls", func(v *document.Value) {
		p.module(v)
		p.noControl(v)
	})
}

func (p *parser) noControl(v *document.Value) {
	module := v.Get("provider").Get("module")
	switch {
	case textOf(module) == safeguards:
		p.wrong(v, "safeguards are controls of the whole experiment: move this one there")
	case near(textOf(module), safeguards):
		p.wrong(module, "unknown module %q: %s?", module.Text, safeguards)
	case textOf(module) == "chaosaddons.controls.bypass":
		p.wrong(v, "Postern lacks this control: write dry: true at each step that it leaves out")
	case p.SkipControls:
		p.note(v, "the control %q is skipped", textOf(v.Get("name")))
	default:
		p.wrong(v, "controls are functions in Python, which Postern can't run, but for %s on the whole experiment: remove this one, leave out all by --skip-controls, or run this file with Chaos Toolkit", safeguards)
	}
}

// Activities returns all activities, including those outside the method.
func (e *Experiment) Activities() []*Activity {
	out := slices.Concat(e.Method, e.Rollbacks)
	if e.Hypothesis != nil {
		out = append(out, e.Hypothesis.Probes...)
	}
	for _, s := range e.Safeguards {
		out = append(out, s.Probe)
	}
	return out
}
