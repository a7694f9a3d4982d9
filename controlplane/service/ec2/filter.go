package ec2

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// filters maps each filter name of a Describe action, such as "vpc-id", to a function that returns an
// item's values for that filter. An item passes a filter if any of its values matches. It must pass all
// filters in the request.
type filters[T proto.Message] map[string]func(T) []string

// These limits apply to a single request.
const (
	maxFilterValues = 200
	minPage         = 5
	maxPage         = 1000
)

// compile validates the filters of a request, and returns a function that reports whether an item matches
// all of them.
func (f filters[T]) compile(given []*ec2v1.Filter) (match func(T) bool, err error) {
	type condition struct {
		values   func(T) []string
		patterns []string
	}
	var conditions []condition
	total := 0
	for _, g := range given {
		values := f[g.GetName()]
		if tagKey, ok := strings.CutPrefix(g.GetName(), "tag:"); ok && values == nil {
			if byTag := f["tag:"]; byTag != nil {
				values = func(t T) []string { return tagged(byTag(t), tagKey) }
			}
		}
		if values == nil || g.GetName() == "tag:" {
			return nil, invalidValue("The filter '%s' is invalid", g.GetName())
		}
		if len(g.GetValues()) == 0 {
			return nil, invalidValue("The filter '%s' has no values", g.GetName())
		}
		if total += len(g.GetValues()); total > maxFilterValues {
			return nil, invalidValue("The maximum number of filter values specified on a single call is %d", maxFilterValues)
		}
		conditions = append(conditions, condition{values, g.GetValues()})
	}
	return func(t T) bool {
		for _, c := range conditions {
			has := c.values(t)
			if !slices.ContainsFunc(c.patterns, func(p string) bool {
				return slices.ContainsFunc(has, func(value string) bool { return wildcard(p, value) })
			}) {
				return false
			}
		}
		return true
	}, nil
}

// members returns filters on fields of the message T, one for each name. The name "vpc-id" filters on the
// field vpc_id. The form "cidr=cidr_block" defines the filter "cidr" on the field cidr_block.
func members[T proto.Message](names ...string) filters[T] {
	f := filters[T]{}
	for _, name := range names {
		name, path, renamed := strings.Cut(name, "=")
		if !renamed {
			path = strings.ReplaceAll(name, "-", "_")
		}
		f[name] = member[T](path)
	}
	return f
}

func (f filters[T]) and(more filters[T]) filters[T] {
	maps.Copy(f, more)
	return f
}

// withTags adds the filters tag-key, tag-value and tag:KEY, which all taggable resources support. One
// entry, "tag:", serves all tag:KEY filters. Its function returns a resource's tags as a flat list of
// alternating keys and values.
func (f filters[T]) withTags() filters[T] {
	keys, values := member[T]("tags.key"), member[T]("tags.value")
	f["tag-key"], f["tag-value"] = keys, values
	f["tag:"] = func(t T) (pairs []string) {
		has := values(t)
		for i, key := range keys(t) {
			pairs = append(pairs, key, has[i])
		}
		return pairs
	}
	return f
}

// member returns a function that extracts the values of a field of T. path uses the names in the .proto
// file, such as "routes.nat_gateway_id". A repeated field in the path contributes the values of all its
// elements, and may be written in the singular, as filter names are.
func member[T proto.Message](path string) func(T) []string {
	var zero T
	desc := zero.ProtoReflect().Descriptor()
	var way []protoreflect.FieldDescriptor
	for name := range strings.SplitSeq(path, ".") {
		f := desc.Fields().ByName(protoreflect.Name(name))
		if f == nil {
			f = desc.Fields().ByName(protoreflect.Name(name + "s"))
		}
		if f == nil {
			panic(fmt.Sprintf("%s has no %s", desc.FullName(), name))
		}
		way, desc = append(way, f), f.Message()
	}
	return func(t T) []string { return valuesAt(t.ProtoReflect(), way) }
}

func valuesAt(m protoreflect.Message, way []protoreflect.FieldDescriptor) (all []string) {
	f := way[0]
	if !m.Has(f) {
		return nil
	}
	add := func(v protoreflect.Value) {
		if len(way) > 1 {
			all = append(all, valuesAt(v.Message(), way[1:])...)
		} else {
			all = append(all, v.String())
		}
	}
	if !f.IsList() {
		add(m.Get(f))
		return all
	}
	for i := range m.Get(f).List().Len() {
		add(m.Get(f).List().Get(i))
	}
	return all
}

// nothing returns no values, so a filter that uses it never matches. It is for attributes that no resource
// in Postern has.
func nothing[T any](T) []string { return []string{} }

func tagged(pairs []string, key string) []string {
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i] == key {
			return pairs[i+1 : i+2]
		}
	}
	return nil
}

// wildcard matches a filter value: * matches any text, ? one character, and a
// backslash escapes the next character. It runs in O(len(pattern) × len(text)),
// since it only backtracks to the last star.
func wildcard(pattern, text string) bool {
	p, t := []rune(pattern), []rune(text)
	i, j := 0, 0
	star, resume := -1, 0
	for j < len(t) {
		switch {
		case i < len(p) && p[i] == '*':
			star, resume = i, j
			i++
			continue
		case i < len(p) && p[i] == '\\' && i+1 < len(p) && p[i+1] == t[j]:
			i += 2
			j++
			continue
		case i < len(p) && (p[i] == '?' || p[i] == t[j] && !(p[i] == '\\' && i+1 < len(p))):
			i++
			j++
			continue
		case star < 0:
			return false
		}
		resume++
		i, j = star+1, resume
	}
	for i < len(p) && p[i] == '*' {
		i++
	}
	return i == len(p)
}

// page is the part of a list that a request asks for.
type page struct {
	after string
	// size is the maximum number of items, or 0 for no limit.
	size int
}

// pageOf checks a request's MaxResults and NextToken. MaxResults can't be
// combined with ids.
func pageOf(maxResults *int32, nextToken *string, idsParameter string, ids []string) (page, error) {
	var p page
	if maxResults != nil {
		if len(ids) > 0 {
			return p, invalidCombination("The parameter %s cannot be used with the parameter maxResults", idsParameter)
		}
		switch n := *maxResults; {
		case n < minPage:
			return p, invalidValue(
				"Value ( %d ) for parameter maxResults is invalid. Expecting a value greater than or equal to %d.",
				n, minPage)
		default:
			// A larger value is capped rather than rejected.
			p.size = min(int(n), maxPage)
		}
	}
	if token := deref(nextToken); token != "" {
		text, err := base64.RawURLEncoding.DecodeString(token)
		after, ok := strings.CutPrefix(string(text), pageTokenPrefix)
		if err != nil || !ok {
			return p, invalidValue("Invalid value '%s' for parameter nextToken", token)
		}
		p.after = after
	}
	return p, nil
}

const pageTokenPrefix = "after:"

// cut returns the requested page of things, ordered by ID, and the token for the next page. The token holds
// the last ID returned, so concurrent changes do not make later pages repeat or skip other items.
func cut[T any](p page, things []T, id func(T) string) ([]T, *string) {
	size := p.size
	if size == 0 {
		size = len(things)
	}
	things, last := service.Page(things, id, p.after, size)
	if last == nil {
		return things, nil
	}
	return things, new(base64.RawURLEncoding.EncodeToString([]byte(pageTokenPrefix + *last)))
}

// pick returns the things with the given ids, or all if ids is empty. It
// returns an error if an id does not exist.
func pick[T any](k ec2kind.ID, things []T, ids []string, id func(T) string) ([]T, error) {
	if len(ids) == 0 {
		return things, nil
	}
	for _, want := range ids {
		if err := k.Check(want); err != nil {
			return nil, err
		}
	}
	var picked []T
	found := make(map[string]bool, len(ids))
	for _, t := range things {
		if slices.Contains(ids, id(t)) {
			picked = append(picked, t)
			found[id(t)] = true
		}
	}
	var lost []string
	for _, want := range ids {
		if !found[want] && !slices.Contains(lost, want) {
			lost = append(lost, want)
		}
	}
	if len(lost) > 0 {
		return nil, k.Missing(lost...)
	}
	return picked, nil
}

func keep[T any](things []T, match func(T) bool) []T {
	return slices.DeleteFunc(things, func(t T) bool { return !match(t) })
}

func deref(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
