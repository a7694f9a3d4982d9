package resource

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
)

// Step is what an operation does with one resource.
type Step struct {
	client      *Client
	ctx         context.Context
	operation   Operation
	kind, id    string // the type and the logical id
	row         row
	old, values values // its properties, before and after
	physical    string
	attributes  values
	beforeWrite func(s *Step, operation string, in values) error // nil in a step for a setting
	touched     map[string]*Undo                                 // settings as they were before it, by their names and keys
	authorized  map[string]bool                                  // rules of a group, by the calls that revoke them
	calls       int
	wrote       bool   // a call has changed something
	note        string // for the event: what the resource lacks
	err         error  // of the first call that has failed
	duplicate   error  // of a rule that was there already
	undoing     bool   // what it takes back may not have been done
	restoring   bool   // it is a part of a rollback
}

func (s *Step) text(name string) string {
	word, _ := tree.Text(s.values[name])
	return word
}

func (s *Step) arn(of, rest string) string {
	c := service.CallerOf(s.ctx)
	return partition.ARN(of, c.Region, c.Account, rest)
}

// loadState takes a resource as it was left.
func (s *Step) loadState(left *State) {
	s.physical, s.attributes, s.values = left.GetPhysicalId(), tree.Merged(nil, tree.Decode(left.GetAttributes())), tree.Decode(left.GetProperties())
	if s.attributes[leftOutMark] != nil && !IsCustom(s.kind) {
		s.row = leftOutRow
	}
}

// loadUpdate takes a resource as it was left, and the properties that it is to get.
func (s *Step) loadUpdate(left *State, properties values) {
	s.loadState(left)
	s.old, s.values = s.values, properties
}

func (s *Step) service() string { return serviceOf(s.kind) }

// serviceOf returns the name of the service of a type.
func serviceOf(kind string) string {
	_, rest, _ := strings.Cut(kind, "::")
	name, _, _ := strings.Cut(rest, "::")
	return strings.ToLower(name)
}

// noun returns what operations call a type.
func (s *Step) noun() string { return cmp.Or(s.row.noun, nounOf(s.kind)) }

func nounOf(kind string) string { return kind[strings.LastIndex(kind, ":")+1:] }

// random returns 12 characters for a name of the resource's own. They are the same if another node
// repeats the step, so that it repeats the same calls.
func (s *Step) random() string {
	sum := sha256.Sum256([]byte(s.operation.ID + "/" + s.id))
	return base32.StdEncoding.EncodeToString(sum[:])[:12]
}

// name gives a resource a name of its own if the template has none.
func (s *Step) name() {
	if s.row.name != "" && s.values[s.row.name] == nil && s.values["Body"] == nil && s.values["BodyS3Location"] == nil { // the definition of an API names it
		s.values[s.row.name] = s.ownName()
	}
}

// ownName returns the names of the stack and the resource with 12 random characters, as long as the type allows.
func (s *Step) ownName() string {
	stack, id, random := s.operation.StackName, s.id, "-"+s.random()
	if s.service() == "ssm" {
		stack = "CFN"
	}
	most := s.row.longest - len(random) - 1
	if len(stack)+len(id) > most {
		stack = stack[:min(len(stack), max(most/2, most-len(id)))]
		id = id[:min(len(id), most-len(stack))]
	}
	if s.row.lower {
		return strings.ToLower(stack + "-" + id + random)
	}
	return stack + "-" + id + random
}

// create makes the resource. What the creation can't set, an update does.
func (s *Step) create() error {
	s.old = nil
	if s.row.create != nil {
		s.row.create(s)
	} else {
		s.make("Create"+s.noun(), nil)
	}
	if s.err == nil && s.old != nil {
		return s.update()
	}
	return s.err
}

// update sets what differs between the properties before and after.
func (s *Step) update() error {
	if s.row.begin != nil {
		s.row.begin(s)
	}
	switch {
	case len(s.changes()) == 0 && s.kind != NestedStack: // whose template may have changed under its URL
	case s.row.update != nil:
		s.row.update(s)
	default:
		s.change("Update" + s.noun())
	}
	if s.row.wait {
		s.await(func() bool { return s.read().Get("state") != "pending" })
	}
	s.setApart()
	if s.row.finish != nil && s.err == nil {
		s.row.finish(s)
	}
	s.NoteIdle(slices.DeleteFunc(s.changed(), func(name string) bool { return !s.isIdle(name) }))
	s.retag()
	return s.err
}

// These are added to the numbers of calls, which are their invocation ids, to keep those apart that
// one operation makes for one resource.
const (
	undoCalls    = 500
	removeCalls  = 1000
	restoreCalls = 2000
)

// remove deletes the resource.
func (s *Step) remove() error {
	if s.row.remove != nil {
		s.row.remove(s)
	} else {
		s.do("Delete"+s.noun(), nil)
	}
	if s.row.wait { // others can't be removed while it is there
		s.await(func() bool { return s.read().Get("state") != "deleting" })
	}
	return s.err
}

// tell adds a sentence to the event, once.
func (s *Step) tell(sentence string) {
	if !strings.Contains(s.note, sentence) {
		s.note = strings.TrimSpace(s.note + " " + strings.TrimSuffix(sentence, ".") + ".")
	}
}

// NoteIdle says in the event which properties have no effect.
func (s *Step) NoteIdle(idle []string) {
	if len(idle) > 0 {
		s.tell("Without effect in Postern: " + strings.Join(idle, ", "))
	}
}

// isIdle reports whether a property has no effect.
func (s *Step) isIdle(name string) bool {
	if s.row.allIdle {
		return name != s.row.name && name != SchemaOf(s.kind).Tags.Property
	}
	return slices.Contains(s.row.idle, name)
}

// changed returns the names of the properties that differ.
func (s *Step) changed() []string {
	return differing(s.old, s.values)
}

// changes returns the names of the properties that update is to change.
func (s *Step) changes() []string {
	tags := SchemaOf(s.kind).Tags.Property
	return slices.DeleteFunc(s.changed(), func(name string) bool { return s.row.isApart(name) || s.isIdle(name) || name == tags })
}

// change has an operation change what differs: by patches if it takes some. What it doesn't take is refused.
func (s *Step) change(operation string) {
	changes := s.changes()
	more := values{}
	method, err := methodOf(s.service() + "." + operation)
	if err != nil {
		s.err = cmp.Or[error](s.err, apierr.Unsupported("Postern can't change %s of %s in place", strings.Join(changes, ", "), s.kind))
		return
	}
	if fieldOf(method.Input(), "PatchOperations") != nil {
		var patches []any
		for _, name := range changes {
			wire := cmp.Or(otherNames[name], name)
			patches = append(patches, patch("/"+strings.ToLower(wire[:1])+wire[1:], s.old[name], tree.Or(s.values[name], s.row.usual[name]))...)
		}
		if len(patches) > 0 {
			s.learnAttributes(s.do(operation, values{"PatchOperations": patches}))
		}
		return
	}
	for _, name := range changes {
		more[cmp.Or(otherNames[name], name)] = tree.Or(s.values[name], initial(name, s.old[name]))
	}
	if len(more) > 0 {
		s.do(operation, more)
	}
}

// initial returns what a property becomes that the template has no more: operations leave alone
// what they aren't told. was is its last value.
func initial(name string, was any) any {
	if v, ok := initials[plainName(name)]; ok {
		return v
	}
	switch was.(type) {
	case string:
		return ""
	case bool:
		return false
	case json.Number:
		return json.Number("0")
	case []any:
		return []any{}
	case map[string]any:
		return values{}
	}
	return nil
}

// known returns what the step can tell an operation, by the names of members.
func (s *Step) known() values {
	all := maps.Clone(s.row.usual)
	if all == nil {
		all = values{}
	}
	maps.Copy(all, s.attributes)
	for name, v := range s.values {
		if !s.isIdle(name) {
			all[cmp.Or(otherNames[name], name)] = v
		}
	}
	if id := cmp.Or(s.row.id, s.row.name); id != "" && all[id] == nil && s.physical != "" {
		all[id] = s.physical
	}
	if version := tree.Or(s.attributes["Version"], s.values["Name"]); all["Qualifier"] == nil { // of an alias or a version of a function
		all["Qualifier"] = version
	}
	if arn := s.text("DomainNameArn"); arn != "" { // of a private domain name, which ends in NAME+ID
		name, id, _ := strings.Cut(arn[strings.LastIndex(arn, "/")+1:], "+")
		all["DomainName"], all["DomainNameId"] = name, id
	}
	return all
}

// input returns what an operation of the service takes, nil if there is no such operation.
func (s *Step) input(operation string) protoreflect.MessageDescriptor {
	method, err := methodOf(s.service() + "." + operation)
	if err != nil {
		s.err = cmp.Or(s.err, err)
		return nil
	}
	return method.Input()
}

// do calls an operation of the service with all that is known and that it takes, and some more.
func (s *Step) do(operation string, more values) Answer {
	input := s.input(operation)
	if s.err != nil {
		return nil
	}
	in := values{}
	for name, v := range s.known() {
		for _, member := range []string{name, name + "s", name + "Prefix"} { // some operations are about several resources
			if fieldOf(input, member) != nil && v != "" {
				in[member] = v
				break
			}
		}
	}
	if tags := tree.TagList(s.values["Tags"]); len(tags) > 0 && fieldOf(input, "TagSpecifications") != nil {
		in["TagSpecifications"] = []any{values{"ResourceType": s.row.tag, "Tags": tags}}
	}
	maps.Copy(in, more)
	return s.run(s.service()+"."+operation, in)
}

func calling(operation string) func(*Step) {
	return func(s *Step) { s.do(operation, nil) }
}

func making(operation string) func(*Step) {
	return func(s *Step) { s.make(operation, nil) }
}

// make has an operation make the resource. The properties that it doesn't take differ then.
func (s *Step) make(operation string, more values) {
	made := s.do(operation, more)
	if s.err != nil {
		return
	}
	s.learn(made)
	input := s.input(operation)
	s.old = maps.Clone(s.values)
	maps.DeleteFunc(s.old, func(name string, _ any) bool {
		return fieldOf(input, cmp.Or(otherNames[name], name)) == nil && (name != "Tags" || fieldOf(input, "TagSpecifications") == nil)
	})
}

var placeholder = pattern.Lazy(`\{(\w+)\}`)

// learn takes the physical id and the attributes of a resource from an answer that describes it.
func (s *Step) learn(is Answer) {
	if s.physical == "" {
		id := cmp.Or(s.row.id, s.row.name)
		known, _ := tree.Text(s.known()[id])
		s.physical = cmp.Or(known, is.find(id), is.find("id"))
		if s.row.ref != "" {
			s.physical = placeholder().ReplaceAllStringFunc(s.row.ref, func(found string) string {
				name := strings.Trim(found, "{}")
				if name[0] >= 'a' {
					return is.find(name)
				}
				return s.text(name)
			})
		} else if id == "" {
			s.physical = s.operation.StackName + "-" + s.id
		}
	}
	s.attributes = values{}
	s.learnAttributes(is)
}

// learnAttributes takes those that an answer has.
func (s *Step) learnAttributes(is Answer) {
	schema := SchemaOf(s.kind)
	for name := range schema.Attributes {
		v, ok := is.member(name)
		if !ok {
			v, ok = is.member(s.noun() + name)
		}
		switch own := plainName(name) == plainName(s.row.id) || len(schema.Identifier) == 1 && schema.Identifier[0] == name; {
		case name == "Id", !ok && own:
			s.attributes[name] = s.physical
		case ok:
			s.attributes[name] = v
		}
	}
}

// read asks the service of a resource what it is like. The answer is nil if it is gone.
func (s *Step) read() Answer {
	if s.err != nil {
		return nil
	}
	operation, where, inside := strings.Cut(s.row.read, " ")
	is := s.do(operation, nil)
	if IsNotFound(s.err) {
		s.err = nil
		return nil
	}
	if !inside {
		return is
	}
	if one, ok := is[plainName(where)].(Answer); ok {
		return one
	}
	for _, one := range is.List(where) { // a log group is asked for by its prefix
		for _, v := range one {
			if v == s.physical {
				return one
			}
		}
	}
	return nil
}

// await asks again until something is so, or a call has failed.
func (s *Step) await(done func() bool) {
	for s.err == nil && !done() && s.err == nil {
		select {
		case <-s.ctx.Done():
			s.err = s.ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// again removes a resource and makes it anew, as one that operations can't change.
func again(s *Step) {
	before := *s
	before.values = s.old
	if err := before.remove(); err != nil && !s.isUndone(err) {
		s.err = err
	}
	s.calls, s.wrote = before.calls, before.wrote
	if s.err == nil {
		s.physical = ""
		s.err = s.create()
	}
}

// isUndone reports whether the failure of a removal means that there was nothing to remove.
func (s *Step) isUndone(err error) bool { return IsNotFound(err) || s.undoing && !IsUnavailable(err) }

func nothing(*Step) {}

// nameOnly makes a resource that no operation makes.
func nameOnly(s *Step) {
	s.learn(nil)
	s.old = values{}
}
