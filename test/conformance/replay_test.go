package conformance

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A sequence is a series of requests to AWS with their responses.
type sequence struct {
	Recorded string
	Steps    []step
}

// A step is a series of calls and the response to the last call. If a step has no calls, its response is known but its
// request is not.
type step struct {
	Step   string
	Calls  []call
	Of     string // the part of the last response that Answer holds, if not the whole response
	Answer any
}

type call struct {
	Service, Operation string
	Wait               string // if set, wait until nothing is in progress instead of calling an operation
	HTTP, URL          string // if set, send this request to the deployed API instead of calling an operation
	Body               any
	Params             map[string]any
}

// region is the region of all records.
const region = "us-east-1"

// replay is one sequence, in an account of its own.
type replay struct {
	t       testing.TB
	ctx     context.Context
	clients clients
	public  string // the address of public APIs
	bound   bindings
	// newest holds the newest value seen in responses for each kind of identifier. Kinds are named as in requests, such
	// as restApiId and VpcId.
	newest map[string]string
	last   map[string]any // the response to the last call
}

func newReplay(t testing.TB, l *lab) *replay {
	id := account()
	return &replay{
		t:       t,
		ctx:     t.Context(),
		clients: newClients(l.addresses(t).API, id, region),
		public:  l.addresses(t).Public,
		bound:   bindings{"<region>": region, "<partition>": "aws", ownAccount: id},
		newest:  make(map[string]string),
	}
}

// step makes the calls and returns how the last response differs from the recording.
func (r *replay) step(s step) string {
	answer := r.last
	for _, c := range s.Calls {
		if c.HTTP != "" {
			return r.bound.diff(s.Answer, r.request(r.t, c, s.Answer))
		}
		params, _ := r.fill("", c.Params).(map[string]any)
		var err error
		if c.Wait != "" {
			if err := r.wait(params); err != nil {
				return fmt.Sprintf("wait: %v", err)
			}
			continue
		}
		if answer, err = r.clients.invoke(r.ctx, c.Service, c.Operation, params); err != nil {
			return fmt.Sprintf("%s: %v", c.Operation, err)
		}
		r.learn(c.Operation, answer)
	}
	r.last = answer
	if s.Of != "" {
		return r.bound.diff(s.Answer, partOf(answer, s.Of))
	}
	want, have := r.shown(s, answer)
	return r.bound.diff(want, have)
}

// learn records the identifiers in a response.
func (r *replay) learn(operation string, answer map[string]any) {
	r.learnMembers(answer)
	id, _ := cmp.Or(answer["id"], answer["Id"]).(string)
	noun, imported := strings.CutPrefix(operation, "Import")
	if noun, ok := strings.CutPrefix(noun, "Create"); (ok || imported) && id != "" {
		r.newest[strings.ToLower(noun+"Id")] = id
	}
	if root, ok := answer["rootResourceId"].(string); ok {
		r.newest["resourceid"], r.newest["parentid"] = root, root
	}
}

func (r *replay) learnMembers(v any) {
	switch v := v.(type) {
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			text, isText := v[k].(string)
			if isText && strings.HasSuffix(k, "Id") && k != "parentId" {
				r.newest[strings.ToLower(k)] = text
			}
			r.learnMembers(v[k])
		}
	case []any:
		for _, e := range v {
			r.learnMembers(e)
		}
	}
}

// fill replaces the placeholders in a member of a request.
func (r *replay) fill(member string, v any) any {
	switch v := v.(type) {
	case string:
		v = accounts.ReplaceAllString(v, r.bound[ownAccount])
		if path, ok := strings.CutPrefix(v, recordedBackend); ok {
			return backend() + path
		}
		return placeholder.ReplaceAllStringFunc(v, func(name string) string { return r.value(member, name) })
	case map[string]any:
		out := make(map[string]any)
		for k, e := range v {
			out[r.bound.text(k)] = r.fill(k, e)
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = r.fill(strings.TrimSuffix(member, "s"), e)
		}
		return out
	}
	return v
}

// value returns the value of a placeholder in a request. If no response has contained the placeholder yet, value
// returns the newest value of the member's kind, or a value that the test is free to choose.
func (r *replay) value(member, name string) string {
	if v, ok := r.bound[name]; ok {
		return v
	}
	if kind, ok := strings.CutPrefix(strings.Trim(name, "<>"), "the "); ok {
		return r.newest[strings.ToLower(kind)]
	}
	if member == "parentId" { // Use the newest resource, not the newest parentId, which is the root.
		member = "resourceId"
	}
	v, ok := r.newest[strings.ToLower(member)]
	switch {
	case ok:
	case strings.HasPrefix(name, "<uri:"):
		v = "http://127.0.0.1:8080/" + strings.Trim(name[5:], ">")
	default:
		v = strings.ReplaceAll(strings.Trim(name, "<>"), ":", "")
	}
	r.bound[name] = v
	return v
}

// shown returns a response in the form that a step records. Some steps record only part of the response.
func (r *replay) shown(s step, answer map[string]any) (want, have any) {
	if want, ok := s.Answer.(string); ok {
		return want, r.part(s.Step, answer)
	}
	want = s.Answer
	if s.Step == "available-endpoint" { // This step records the endpoint without its envelope, and only its first name.
		endpoints, _ := answer["VpcEndpoints"].([]any)
		if len(endpoints) != 1 {
			return want, answer
		}
		endpoint, _ := endpoints[0].(map[string]any)
		if names, ok := endpoint["DnsEntries"].([]any); ok && len(names) > 1 {
			endpoint["DnsEntries"] = names[:1]
		}
		return want, endpoint
	}
	if log, ok := answer["log"].(string); ok {
		shown := maps.Clone(answer)
		shown["log"] = lines(log)
		if latency, ok := answer["latency"].(float64); ok && latency >= 0 {
			shown["latency"] = "<latency>"
		}
		return want, shown
	}
	return want, answer
}

var (
	logTime   = regexp.MustCompile(`^[A-Z][a-z]{2} [A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d UTC \d{4} : `)
	dnsSuffix = regexp.MustCompile(`^vpce-[0-9a-f]+-([0-9a-z]+)\.`)
)

// lines returns a log in the format of the recordings.
func lines(log string) map[string]any {
	out := make(map[string]any)
	for i, line := range strings.Split(log, "\n") {
		out[fmt.Sprintf("line%02d", i)] = logTime.ReplaceAllString(line, "DDD MMM dd hh:mm:ss UTC yyyy : ")
	}
	return out
}

// part returns the value in a response that a step is named after.
func (r *replay) part(name string, answer map[string]any) any {
	data, _ := json.Marshal(answer)
	var found string
	switch name {
	case "dns-suffix":
		find(answer, "DnsName", &found)
		if m := dnsSuffix.FindStringSubmatch(found); m != nil {
			return m[1]
		}
	case "apigw-id":
		return r.newest["restapiid"]
	case "network-interface-id":
		find(answer, "NetworkInterfaceIds", &found)
	default: // For example, subnet-id becomes SubnetId.
		member := ""
		for _, word := range strings.Split(name, "-") {
			member += strings.ToUpper(word[:1]) + word[1:]
		}
		find(answer, member, &found)
	}
	if found == "" {
		return "nothing in " + string(data)
	}
	return found
}

// find looks for the first string member with the given name, at any depth.
func find(v any, member string, found *string) {
	switch v := v.(type) {
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			e := v[k]
			if list, ok := e.([]any); ok && k == member && len(list) > 0 {
				e = list[0]
			}
			if text, ok := e.(string); ok && k == member && *found == "" {
				*found = text
			}
			find(e, member, found)
		}
	case []any:
		for _, e := range v {
			find(e, member, found)
		}
	}
}
