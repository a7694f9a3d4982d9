package experiment

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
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

// parseExtensions reads Postern's extension, and ignores the extensions of other tools.
func (p *parser) parseExtensions(v *document.Value, e *Experiment) {
	p.forEachItem(v, "extensions", func(v *document.Value) {
		switch name := v.Get("name"); {
		case name == nil:
			p.reportMissingKey(v, "name", "the extension has no name")
		case name.Text == "postern":
			p.parseStrictMap(v, "the extension postern", keyParsers{
				"name":     nil,
				"client":   func(v *document.Value) { e.Client = p.parseClient(v) },
				"cluster":  p.expanding(func(v *document.Value) { e.Cluster = p.parseCluster(v) }),
				"rate":     p.expanding(func(v *document.Value) { e.Rate = p.parseRate(v) }),
				"question": p.boolParser(&e.IsQuestion, "question"),
				"programs": func(v *document.Value) {
					p.forEachItem(v, "programs", func(v *document.Value) { e.Programs = append(e.Programs, p.parseProgram(v, e.Programs)) })
				},
			})
			p.cluster = cmp.Or(v.Get("cluster"), p.cluster)
		case isLikelyTypo(name.Text, "postern"):
			p.errorf(name, "unknown extension %q: postern?", name.Text)
		default:
			p.notef(v, "the extension %q is ignored", name.Text)
		}
	})
}

// MaxRate limits the operations per second of each client of the built-in load.
const MaxRate = 1000

func (p *parser) parseRate(v *document.Value) *float64 {
	rate, ok := v.Float()
	if !ok || !(rate >= 0 && rate <= MaxRate) {
		p.errorf(v, "rate must be a number from 0 to %d", MaxRate)
	}
	return &rate
}

func (p *parser) parseProgram(v *document.Value, others []*Program) *Program {
	out := &Program{At: v}
	known := p.processKeys(&out.Process)
	known["name"] = p.stringParser(&out.Name, "the name")
	known["type"] = nil
	known["timeout"] = func(v *document.Value) {
		p.notef(v, "the timeout is ignored: a program runs as long as the experiment")
	}
	p.parseStrictMap(v, "a program", known)
	switch {
	case out.Path == "":
		p.reportMissingKey(v, "path", "the program has no path")
	case out.Name == "" || strings.ContainsAny(out.Name, " \t\n"):
		p.reportMissingKey(v, "name", "a program must have a name without spaces, by which steps can kill and pause it")
	case slices.ContainsFunc(others, func(o *Program) bool { return o.Name == out.Name }):
		p.errorf(v, "there are two programs with the name %q", out.Name)
	}
	return out
}

// safeguardsModule is the Chaos Toolkit add-on control that stops experiments. It is the only control that
// Postern implements.
const safeguardsModule = "chaosaddons.controls.safeguards"

// parseControls reads the experiment's top-level controls.
func (p *parser) parseControls(v *document.Value, e *Experiment) {
	p.forEachItem(v, "controls", func(v *document.Value) {
		if p.parseControlModule(v) != safeguardsModule {
			p.rejectControl(v)
			return
		}
		provider := v.Get("provider")
		arguments := provider.Get("arguments")
		if arguments.IsNull() {
			p.reportMissingKey(provider, "arguments", "the control has no arguments with probes")
			return
		}
		p.parseStrictMap(arguments, "the control", keyParsers{"probes": func(v *document.Value) {
			p.forEachItem(v, "the probes", func(v *document.Value) { e.Safeguards = append(e.Safeguards, p.parseSafeguard(v)) })
		}})
		if arguments.Get("probes").IsNull() {
			p.reportMissingKey(arguments, "probes", "the control has no probes, in the arguments of its provider")
		}
	})
}

// parseControlModule returns the name of the Python module that implements a control.
func (p *parser) parseControlModule(v *document.Value) string {
	name := ""
	provider := func(v *document.Value) {
		p.parseLenientMap(v, "the provider of a control", keyParsers{
			"type": nil, "module": p.stringParser(&name, "the module"), "arguments": nil, "secrets": nil,
		})
	}
	p.parseLenientMap(v, "a control", keyParsers{"name": nil, "scope": nil, "automatic": nil, "ref": nil, "provider": provider})
	return name
}

func (p *parser) parseSafeguard(v *document.Value) *Safeguard {
	s := &Safeguard{}
	if ref := v.Get("ref"); ref != nil {
		p.parseStrictMap(v, "a safeguard", keyParsers{
			"ref":        nil,
			"frequency":  p.frequencyParser(&s.Every),
			"background": p.boolParser(&s.Background, "background"),
		})
		p.refs = append(p.refs, activityRef{ref.Text, ref, &s.Probe})
		return s
	}
	s.Probe = p.parseActivity(v, p.parseStrictMap, keyParsers{"frequency": p.frequencyParser(&s.Every)})
	s.Background = s.Probe.Background
	p.requireProbeWithTolerance(s.Probe, "a safeguard is a probe")
	return s
}

// rejectControls handles the key "controls" on an activity or the hypothesis. Postern can't run these Chaos
// Toolkit plug-ins, so each is an error, or usually just a note if SkipControls is set.
func (p *parser) rejectControls(v *document.Value) {
	p.forEachItem(v, "controls", func(v *document.Value) {
		p.parseControlModule(v)
		p.rejectControl(v)
	})
}

func (p *parser) rejectControl(v *document.Value) {
	module := v.Get("provider").Get("module")
	switch {
	case textOf(module) == safeguardsModule:
		p.errorf(v, "safeguards are controls of the whole experiment: move this one there")
	case isLikelyTypo(textOf(module), safeguardsModule):
		p.errorf(module, "unknown module %q: %s?", module.Text, safeguardsModule)
	case textOf(module) == "chaosaddons.controls.bypass":
		p.errorf(v, "Postern lacks this control: write dry: true at each step that it leaves out")
	case p.SkipControls:
		p.notef(v, "the control %q is skipped", textOf(v.Get("name")))
	default:
		p.errorf(v, "controls are functions in Python, which Postern can't run, but for %s on the whole experiment: "+
			"remove this one, leave out all by --skip-controls, or run this file with Chaos Toolkit", safeguardsModule)
	}
}

// Activities returns all activities, including those outside the method.
func (e *Experiment) Activities() []*Activity {
	out := slices.Concat(e.Method, e.Rollbacks, e.Figures)
	if e.Hypothesis != nil {
		out = append(out, e.Hypothesis.Probes...)
	}
	for _, s := range e.Safeguards {
		out = append(out, s.Probe)
	}
	return out
}

// CountCheckedSteps returns the number of the method's steps up to and including the last step with a tolerance. The later
// steps are treated as clean-up. All steps count if the experiment has a hypothesis, a client, or a background step with a
// tolerance.
func (e *Experiment) CountCheckedSteps() (count int) {
	if e.Hypothesis != nil || e.Client != nil {
		return len(e.Method)
	}
	for i, a := range e.Method {
		switch {
		case a.Tolerance == nil:
		case a.Background:
			return len(e.Method)
		default:
			count = i + 1
		}
	}
	return count
}

// JudgesOwnRequests reports whether the experiment has a client, or a probe of the user's requests.
func (e *Experiment) JudgesOwnRequests() bool {
	return e.Client != nil || slices.ContainsFunc(e.Activities(), func(a *Activity) bool {
		return a.Provider.Postern != nil && a.Provider.Postern.Calls == calls.Own
	})
}

// HasOwnClients reports whether the experiment runs a program or sends a request, or has a probe of the user's requests.
func (e *Experiment) HasOwnClients() bool {
	return len(e.Programs) > 0 || e.Client != nil || slices.ContainsFunc(e.Activities(), func(a *Activity) bool {
		return a.Provider.Postern == nil || a.Provider.Postern.Calls == calls.Own
	})
}
