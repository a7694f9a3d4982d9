package dnstest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
)

// player runs a script.
type player struct {
	lab   *Lab
	start time.Time
	// below is the origin for relative names.
	below   string
	changes map[string]*Change
	vpcs    map[string]*VPC
	// got maps the line number of each check in the script to its actual result.
	got      map[int]string
	failures []failure
}

// failure is a check with an unexpected result.
type failure struct {
	line            int
	text, got, want string
}

// play runs a script to its end, or to a statement that fails.
func play(script string) (*player, error) {
	opts, statements, err := parseScript(script)
	if err != nil {
		return nil, err
	}
	l, err := newLab(opts)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	p := &player{lab: l, start: l.Now(), below: ".", changes: map[string]*Change{}, vpcs: map[string]*VPC{}, got: map[int]string{}}
	for _, s := range statements {
		if err := verbs[s.words[0]].run(p, s); err != nil {
			return p, fmt.Errorf("line %d: %w", s.line, err)
		}
	}
	return p, nil
}

// found records the result of a check, and compares it with the expected one.
func (p *player) found(s statement, got string) error {
	p.got[s.line] = got
	if got != s.want {
		p.failures = append(p.failures, failure{s.line, s.text, got, s.want})
	}
	return nil
}

func (p *player) origin(s statement) (err error) {
	p.below, err = absolute(s.words[1], p.below)
	return err
}

func (p *player) change(name string) (*Change, error) {
	if c := p.changes[name]; c != nil {
		return c, nil
	}
	return nil, fmt.Errorf("unknown change %q", shortened(name))
}

func (p *player) commit(s statement) error {
	name, options := s.words[1], s.words[2:]
	private := slices.Contains(options, "private")
	options = slices.DeleteFunc(slices.Clone(options), func(w string) bool { return w == "private" })
	set, err := settings(options, "profile")
	if err != nil {
		return err
	}
	if profile := set["profile"]; profile != "" {
		if _, err := propagation.LookupProfile(profile); err != nil {
			return err
		}
	}
	if p.changes[name] != nil || strings.Contains(name, ".") {
		return fmt.Errorf("%q can't be the name of a change: it is already used or contains a dot", shortened(name))
	}
	c, err := p.lab.commitLines(s.records, p.below, set["profile"], private)
	if err != nil {
		return err
	}
	p.changes[name] = c
	return nil
}

func (p *player) resend(s statement) error {
	c, err := p.change(s.words[1])
	if err != nil {
		return err
	}
	return c.resend()
}

func (p *player) zone(s statement) error {
	name, err := absolute(s.words[1], p.below)
	if err != nil {
		return err
	}
	_, err = p.lab.createZone(name, "", nil)
	return err
}

func (p *player) vpc(s statement) error {
	v, err := p.lab.newVPC(s.words[1], s.words[2:])
	if err != nil {
		return err
	}
	p.vpcs[s.words[1]] = v
	return nil
}

func (p *player) private(s statement) error {
	name, err := absolute(s.words[1], p.below)
	if err != nil {
		return err
	}
	var in []*VPC
	for _, word := range s.words[2:] {
		v := p.vpcs[word]
		if v == nil {
			return fmt.Errorf("unknown vpc %q", shortened(word))
		}
		in = append(in, v)
	}
	_, err = p.lab.createZone(name, "instant", in)
	return err
}

func (p *player) endpoint(s statement) error {
	v := p.vpcs[s.words[1]]
	if v == nil {
		return fmt.Errorf("unknown vpc %q", shortened(s.words[1]))
	}
	return v.endpoint(s.words[2:])
}

func (p *player) fault(s statement) error {
	set, err := settings(s.words[2:], "name", "zone", "place", "lag", "for")
	if err != nil {
		return err
	}
	f := Fault{Kind: s.words[1], Place: Place(set["place"])}
	for key, into := range map[string]*string{"name": &f.Name, "zone": &f.Zone} {
		if set[key] != "" {
			if *into, err = absolute(set[key], p.below); err != nil {
				return err
			}
		}
	}
	for key, into := range map[string]*time.Duration{"lag": &f.Lag, "for": &f.For} {
		if set[key] != "" {
			if *into, err = duration(set[key]); err != nil {
				return err
			}
		}
	}
	return p.lab.setFault(f)
}

func (p *player) preferTo(s statement) error {
	if len(s.words) == 1 {
		return p.lab.preferTo("")
	}
	return p.lab.preferTo(Place(s.words[1]))
}

func (p *player) after(s statement) error {
	d, err := duration(s.words[1])
	if err != nil {
		return err
	}
	return p.lab.advance(d)
}

func (p *player) settle(statement) error {
	_, err := p.lab.settle()
	return err
}

func (p *player) at(s statement) error {
	instant, err := p.instant(s.words[1])
	if err != nil {
		return err
	}
	if len(s.words) == 3 {
		return errors.New("an instant must be followed by + or - and a duration")
	}
	if len(s.words) == 4 {
		d, err := duration(s.words[3])
		if err != nil {
			return err
		}
		switch s.words[2] {
		case "+":
		case "-":
			d = -d
		default:
			return fmt.Errorf("%q: must be + or -", shortened(s.words[2]))
		}
		instant = instant.Add(d)
	}
	if now := p.lab.Now(); instant.Before(now) {
		return fmt.Errorf("%v is in the past: the clock is at %v", instant.Sub(p.start), now.Sub(p.start))
	}
	return p.lab.advanceTo(instant)
}

// instant parses a time in a script: either a duration since the start, or an event of a change, such as
// NAME.insync.
func (p *player) instant(text string) (time.Time, error) {
	name, which, ofChange := strings.Cut(text, ".")
	c := p.changes[name]
	if !ofChange || c == nil {
		d, err := duration(text)
		return p.start.Add(d), err
	}
	at, ok := time.Time{}, false
	switch which {
	case "insync":
		at, ok = c.Insync()
	case "first":
		for _, ns := range Authorities() {
			if t, arrives := c.Arrives(ns); arrives && (!ok || t.Before(at)) {
				at, ok = t, true
			}
		}
	default:
		if _, is := Place(which).authority(); !is {
			return at, fmt.Errorf("%q: must be first, insync, or ns1 to ns4", shortened(which))
		}
		at, ok = c.Arrives(Place(which))
	}
	if !ok {
		return at, fmt.Errorf("%s never happens: the change is lost", text)
	}
	return at, nil
}

func (p *player) ask(s statement) error {
	name, err := absolute(s.words[2], p.below)
	if err != nil {
		return err
	}
	return p.each(s, func(at Place) (string, error) {
		a, err := p.lab.query(at, name, s.words[3])
		return a.String(), err
	})
}

// each runs a script's check against several servers. The result is their common answer, or a list of their
// answers if they differ.
func (p *player) each(s statement, answer func(at Place) (string, error)) error {
	places := []Place{Place(s.words[1])}
	if s.words[1] == "authorities" {
		places = Authorities()
	}
	var answers, named []string
	for _, at := range places {
		a, err := answer(at)
		if err != nil {
			return err
		}
		answers, named = append(answers, a), append(named, string(at)+" "+a)
	}
	if len(slices.Compact(answers)) == 1 {
		return p.found(s, answers[0])
	}
	return p.found(s, strings.Join(named, "; "))
}

func (p *player) arrives(s statement) error {
	c, err := p.change(s.words[1])
	if err != nil {
		return err
	}
	var out []string
	for _, ns := range Authorities() {
		text := "never"
		if at, ok := c.Arrives(ns); ok {
			text = at.Sub(p.start).String()
		}
		out = append(out, string(ns)+" "+text)
	}
	return p.found(s, strings.Join(out, ", "))
}

func (p *player) visible(s statement) error {
	c, err := p.change(s.words[2])
	if err != nil {
		return err
	}
	return p.each(s, func(at Place) (string, error) {
		ok, err := c.visible(at)
		return map[bool]string{true: "yes", false: "no"}[ok], err
	})
}

// rewritten returns the script with the actual results of its checks instead of
// the expected ones.
func (p *player) rewritten(script string) string {
	lines := strings.Split(script, "\n")
	for line, got := range p.got {
		text, _, _ := strings.Cut(lines[line-1], " =")
		lines[line-1] = strings.TrimRight(text+" = "+got, " ")
	}
	return strings.Join(lines, "\n")
}
