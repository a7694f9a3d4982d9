// Package profilefile parses a custom DNS profile from YAML, the format of the flag
// --dns-profile-file. It rejects unknown keys, and its errors contain positions.
//
// It owns the format of the file. The meaning of a profile and the limits of its numbers belong to
// dnsprop/propagation, and the resolver options to dnsprop/resolver. Parse is safe for concurrent
// use.
package profilefile

import (
	"io/fs"
	"math"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/resolver"
	"github.com/posternhq/postern/internal/file/document"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxBytes bounds the text of a profile. One that is written by hand has a dozen lines.
const maxBytes = 16 << 10

// Parse parses a profile and returns its name and its content, which propagation.ResolveProfile accepts.
// It opens files of measured delays in files. Errors begin with the line and column that they refer
// to.
func Parse(text []byte, files fs.FS) (name string, content *statev1.DnsProfile, err error) {
	file, err := document.Parse(text, maxBytes)
	if err != nil {
		return "", nil, err
	}
	return ParseValue(file, files)
}

// ParseValue is like Parse for a profile inside another document. If files is nil, the profile cannot name files.
func ParseValue(profile *document.Value, files fs.FS) (name string, content *statev1.DnsProfile, err error) {
	p := parser{files: files}
	if p.content, err = parseBase(profile.Get("base")); err != nil {
		return "", nil, err
	}
	if err := forEachKey(profile, p.parseKey); err != nil {
		return "", nil, err
	}
	if p.name == "" {
		return "", nil, profile.Errorf("the profile has no name")
	}
	return p.name, p.content, nil
}

// parser holds the keys that have been read so far.
type parser struct {
	files   fs.FS
	name    string
	content *statev1.DnsProfile
}

func (p *parser) parseKey(key string, v *document.Value) (err error) {
	c := p.content
	switch key {
	case "name":
		p.name, err = parseString(v)
	case "base":
		// The other keys override the base, so it has been read first.
	case "enqueue":
		c.Enqueue, err = p.parseDistribution(v)
	case "sync":
		c.Sync, err = p.parseDistribution(v)
	case "pending":
		c.Endpoint, err = p.parseDistribution(v)
	case "principal":
		c.Principal, err = p.parseDistribution(v)
	case "detection":
		c.Detection, err = p.parseDistribution(v)
	case "lost":
		c.Lost, err = parseNumber(v)
	case "positive-ttl":
		c.PositiveTtl, err = parseSeconds(v)
	case "negative-ttl":
		c.NegativeTtl, err = parseSeconds(v)
	case "reorder":
		c.Reorder, err = parseBool(v)
	case "lag":
		c.Lag, err = parseNanoseconds(v)
	case "resolver":
		if c.Resolver, err = parseString(v); err == nil {
			if _, invalid := resolver.ParseOptions(c.Resolver); invalid != nil {
				err = v.Errorf("%v", invalid)
			}
		}
	default:
		return v.Errorf("unknown key %q: must be one of name, enqueue, sync, pending, principal, detection, "+
			"lost, positive-ttl, negative-ttl, reorder, lag, resolver, base", key)
	}
	if err != nil {
		return err
	}
	// The earlier keys were already validated, so any error belongs to this key.
	name := p.name
	if name == "" && key != "name" {
		name = "unnamed"
	}
	if _, err := propagation.ResolveProfile(name, c); err != nil {
		return v.Errorf("%v", err)
	}
	return nil
}

// parseDistribution parses {KIND: …}.
func (p *parser) parseDistribution(v *document.Value) (*statev1.DelayDistribution, error) {
	var d *statev1.DelayDistribution
	err := forEachKey(v, func(kind string, v *document.Value) error {
		if d != nil {
			return v.Errorf("a stage must have exactly one distribution")
		}
		d = &statev1.DelayDistribution{Kind: kind}
		switch kind {
		case "fixed":
			delay, err := parseNanoseconds(v)
			d.Values = []int64{delay}
			return err
		case "uniform":
			d.Values = make([]int64, 2)
			return parseRequiredKeys(v, map[string]func(*document.Value) error{
				"from": parseInto(&d.Values[0], parseNanoseconds),
				"to":   parseInto(&d.Values[1], parseNanoseconds),
			})
		case "lognormal":
			d.Values = make([]int64, 1)
			return parseRequiredKeys(v, map[string]func(*document.Value) error{
				"median": parseInto(&d.Values[0], parseNanoseconds),
				"sigma":  parseInto(&d.Sigma, parseNumber),
			})
		case "empirical":
			e, err := p.parseMeasuredDelays(v)
			if err != nil {
				return err
			}
			for _, delay := range e {
				d.Values = append(d.Values, int64(delay))
			}
			return nil
		}
		return v.Errorf("distribution %q: must be fixed, uniform, lognormal or empirical", kind)
	})
	if err == nil && d == nil {
		err = v.Errorf("a distribution is missing: fixed, uniform, lognormal or empirical")
	}
	return d, err
}

// parseMeasuredDelays parses a list of durations, or reads the file that v names.
func (p *parser) parseMeasuredDelays(v *document.Value) (propagation.Empirical, error) {
	var delays []time.Duration
	for _, item := range v.Items {
		delay, err := parseNanoseconds(item)
		if err != nil {
			return nil, err
		}
		delays = append(delays, time.Duration(delay))
	}
	if len(delays) > 0 {
		return propagation.NewEmpirical(delays), nil
	}
	if p.files == nil || v.Kind == document.List {
		return nil, v.Errorf("must be a list of delays, for example [1s, 2.5s]")
	}
	name, err := parseString(v)
	if err != nil {
		return nil, err
	}
	measured, err := p.readMeasuredDelays(name)
	if err != nil {
		return nil, v.Errorf("%v", err)
	}
	return measured, nil
}

// parseRequiredKeys reads a mapping that must contain exactly the wanted keys.
func parseRequiredKeys(v *document.Value, want map[string]func(*document.Value) error) error {
	seen := 0
	err := forEachKey(v, func(key string, v *document.Value) error {
		read := want[key]
		if read == nil {
			return v.Errorf("unknown key %q", key)
		}
		seen++
		return read(v)
	})
	if err == nil && seen < len(want) {
		err = v.Errorf("%d of %d keys are missing", len(want)-seen, len(want))
	}
	return err
}

func parseInto[T any](target *T, read func(*document.Value) (T, error)) func(*document.Value) error {
	return func(v *document.Value) (err error) {
		*target, err = read(v)
		return err
	}
}

// forEachKey calls f for each entry of a mapping.
func forEachKey(v *document.Value, f func(key string, value *document.Value) error) error {
	if v.Kind != document.Map {
		return v.Errorf("must be keys with values")
	}
	for _, field := range v.Fields {
		if field.Value.IsNull() {
			return field.At.Errorf("key %q has no value", field.Key)
		}
		if err := f(field.Key, field.Value); err != nil {
			return err
		}
	}
	return nil
}

func parseString(v *document.Value) (string, error) {
	if v.Kind != document.Text {
		return "", v.Errorf("must be text")
	}
	return v.Text, nil
}

func parseBool(v *document.Value) (bool, error) {
	b, ok := v.Bool()
	if !ok {
		return false, v.Errorf("must be true or false")
	}
	return b, nil
}

func parseNumber(v *document.Value) (float64, error) {
	f, ok := v.Float()
	if !ok || math.IsNaN(f) || math.IsInf(f, 0) {
		return 0, v.Errorf("must be a number")
	}
	return f, nil
}

// parseNanoseconds returns nanoseconds. It accepts only whole milliseconds, the resolution of schedules.
func parseNanoseconds(v *document.Value) (int64, error) {
	d, err := time.ParseDuration(v.Text)
	if v.Kind != document.Text || err != nil || d%time.Millisecond != 0 {
		return 0, v.Errorf("must be a duration in whole milliseconds, for example 1m30s")
	}
	return int64(d), nil
}

func parseSeconds(v *document.Value) (int64, error) {
	d, err := parseNanoseconds(v)
	if err == nil && d%int64(time.Second) != 0 {
		err = v.Errorf("must be a duration in whole seconds")
	}
	return d / int64(time.Second), err
}
