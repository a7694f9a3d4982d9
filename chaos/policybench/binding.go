package policybench

import (
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/usageerr"
)

// Binding fixes parts of the requests in advance, so that policies can be specialized. The zero value fixes nothing.
type Binding struct {
	// values lists the values as the user gave them, and known is their parsed form.
	values []string
	known  *policy.Known
}

// ParseBinding parses the values of --bind, each of which has the form KEY or KEY=VALUE.
func ParseBinding(list []string) (Binding, error) {
	if len(list) == 0 {
		return Binding{}, nil
	}
	known := &policy.Known{}
	for _, kv := range list {
		name, value, given := strings.Cut(kv, "=")
		fields := map[string]*string{"action": &known.Action, "resource": &known.Resource}
		field, isField := fields[name]
		key, isKey := policy.LookupKey(name)
		switch {
		case isField && given && value != "":
			*field = value
		case isField:
			return Binding{}, usageerr.Errorf("--bind %s: a value must be given", kv)
		case name == "anonymous" && !given:
			known.Anonymous = true
		case isKey && given:
			known.Set(key, value)
		case isKey:
			known.SetAbsent(key)
		default:
			return Binding{}, usageerr.Errorf("--bind %s: must be action, resource, anonymous or a condition key of the data plane", kv)
		}
	}
	return Binding{values: list, known: known}, nil
}

// searchOptions returns the options of a search for requests that have the bound values.
func (b Binding) searchOptions() diff.Options {
	var options diff.Options
	if b.known == nil {
		return options
	}
	options.Under = b.known.Resource
	options.Anonymous = b.known.Anonymous
	options.Given = &policy.Query{Action: b.known.Action, Context: map[string]policy.Values{}}
	for _, kv := range b.values {
		name, value, given := strings.Cut(kv, "=")
		key, isKey := policy.LookupKey(name)
		switch {
		case isKey && given:
			options.Given.Context[key.String()] = policy.Values{value}
		case isKey:
			options.Given.Context[key.String()] = policy.Values{}
		}
	}
	return options
}
