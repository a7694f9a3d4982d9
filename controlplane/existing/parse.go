package existing

import (
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// item is the description of one resource.
type item struct {
	kind *kind
	id   string
	file string
	// key is the top-level key of the file by which the item was recognized.
	key   string
	value *document.Value
	// decoded has the type of kind.blank.
	decoded any
	place   Place
}

// String names the item and its position, as the start of a message.
func (it *item) String() string {
	if len(it.kind.idMembers) == 0 {
		return wording.Quoted(it.file)
	}
	return fmt.Sprintf("%s:%d: %s %s", wording.Quoted(it.file), it.value.Line, it.kind.noun, wording.Word(it.id))
}

// isExported reports whether AWS has printed the description, which is then a fact even if Postern's services refuse it.
func (it *item) isExported() bool {
	return len(it.kind.printed) > 0 && !slices.ContainsFunc(it.kind.printed, func(name string) bool { return member(it.value, name) == nil })
}

// inventory holds the contents of all files.
type inventory struct {
	items map[*kind][]*item
	notes []string
	// unsupported lists the kinds that cannot be loaded, each with its file.
	unsupported []string
	// pages holds all lists, and cut holds those whose last page is missing.
	pages, cut []page
	// misspelled holds the lists that were not read because of their key.
	misspelled []Gap
}

func parse(files []*adminv1.ExistingFile) (*inventory, error) {
	all := &inventory{items: map[*kind][]*item{}}
	size := 0
	for _, file := range files {
		content, err := contentOf(file)
		if size += len(content); size > maxBytes {
			return nil, errTooLarge
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", wording.Quoted(file.GetName()), err)
		}
		if err := all.addFile(file.GetName(), content); err != nil {
			return nil, fmt.Errorf("%s:%w", wording.Quoted(file.GetName()), err)
		}
	}
	all.findCutLists()
	if len(all.unsupported) > 0 {
		all.notes = append(all.notes, "Postern cannot load these kinds: "+strings.Join(all.unsupported, ", ")+".")
	}
	return all, nil
}

// envelopeKeys lists the top-level keys that describe no resource.
var envelopeKeys = []string{"DelegationSet", "InvalidParameters", "ResponseMetadata"}

// addFile returns only errors of type *document.Error.
func (all *inventory) addFile(name string, content []byte) error {
	root, err := document.ParseGenerated(content, textfile.MaxBytes)
	switch {
	case errors.Is(err, document.ErrEmpty):
		return root.Errorf("the file is empty: the command that wrote it has probably failed")
	case err != nil:
		return err
	case root == nil || root.Kind != document.Map:
		return root.Errorf(`expected an object such as {"Vpcs": [...]}: run the AWS CLI with --output json and without --query`)
	}
	used := slices.Clone(envelopeKeys)
	for _, k := range kinds {
		for _, s := range k.sources {
			if root.Get(s.key) == nil {
				continue
			}
			if err := all.addSource(name, root, k, s); err != nil {
				return err
			}
			all.pages = append(all.pages, page{k, name, s.key, root})
			used = append(used, s.key, s.sibling)
			if s.isWhole && root.Get(s.key).Kind != document.List {
				// The other members are those of this resource.
				return nil
			}
		}
	}
	all.addUnsupported(name, root, used)
	return nil
}

func (all *inventory) addUnsupported(name string, root *document.Value, used []string) {
	hasCollection := false
	for _, field := range root.Fields {
		hasCollection = hasCollection || field.Value.Kind == document.List || field.Value.Kind == document.Map
		if !slices.Contains(used, field.Key) && len(field.Value.Items)+len(field.Value.Fields) > 0 {
			all.unsupported = append(all.unsupported, wording.Word(field.Key)+" in "+wording.Quoted(name))
			if key := decisiveKey(field.Key); key != "" {
				all.misspelled = append(all.misspelled, Gap{name, "has the key " + field.Key + " in place of " + key})
			}
		}
	}
	if !hasCollection && len(root.Fields) > 0 {
		all.unsupported = append(all.unsupported, "the content of "+wording.Quoted(name))
	}
}

func (all *inventory) addSource(name string, root *document.Value, k *kind, s source) error {
	found := root.Get(s.key)
	values := found.Items
	switch {
	case s.isWhole:
		values = []*document.Value{root}
	case found.Kind == document.Map:
		single := *found
		if sibling := root.Get(s.sibling); s.sibling != "" && sibling != nil {
			single.Fields = append(slices.Clone(found.Fields), document.Field{Key: s.sibling, Value: sibling})
		}
		values = []*document.Value{&single}
	case found.Kind != document.List && !found.IsNull():
		return found.Errorf("%s must be a list or an object, not %s", s.key, found.Kind)
	}
	for _, value := range values {
		if s.inner != "" && value.Get(s.inner) != nil {
			value = value.Get(s.inner)
		}
		it := &item{kind: k, id: textOf(value, k.idMembers...), file: name, key: s.key, value: value, decoded: k.blank()}
		if err := it.decode(); err != nil {
			return err
		}
		all.items[k] = append(all.items[k], it)
	}
	return nil
}

func (it *item) decode() error {
	k := it.kind
	if err := decode(it.value, "an item of "+it.key, reflect.ValueOf(it.decoded)); err != nil {
		return err
	}
	switch {
	case len(k.idMembers) == 0:
		it.id = it.file
	case it.id == "":
		return it.value.Errorf("the %s has no %s", k.noun, k.idMembers[0])
	case k.ec2 != nil && k.ec2.Check(it.id) != nil:
		return member(it.value, k.idMembers[0]).Errorf("%.100q is not the ID of a %s, which is %s and 8 or 17 hexadecimal digits",
			it.id, k.noun, k.ec2.Prefix)
	case k == hostedZones || k == roles:
		// These are "/hostedzone/ID", and an ARN that ends in the role's name.
		it.id = path.Base(it.id)
	}
	return nil
}

// merge joins the items that describe the same resource, as a list and a get command do. Where they disagree, the first
// one applies.
func (all *inventory) merge() {
	type identity struct {
		Place
		id string
	}
	for _, k := range kinds {
		first := map[identity]*item{}
		all.items[k] = slices.DeleteFunc(all.items[k], func(it *item) bool {
			key := identity{id: it.id}
			if k == roles || k == parameters {
				key.Place = it.place
			}
			if first[key] == nil {
				first[key] = it
				return false
			}
			if differing := first[key].absorb(it); differing != "" {
				all.notes = append(all.notes, fmt.Sprintf("%s has another value for %s than in %s, which applies.",
					it, wording.Word(differing), wording.Quoted(first[key].file)))
			}
			return true
		})
	}
}

// absorb adds the members that only the other item has. It returns the name of a member on which two outputs of the same
// command disagree, or "".
func (it *item) absorb(other *item) (differing string) {
	fields := fieldsOf(reflect.TypeOf(it.decoded).Elem())
	for _, field := range other.value.Fields {
		i, isKnown := fields[strings.ToLower(field.Key)]
		if !isKnown {
			continue
		}
		own := reflect.ValueOf(it.decoded).Elem().Field(i)
		theirs := reflect.ValueOf(other.decoded).Elem().Field(i)
		switch written := member(it.value, field.Key); {
		case written.IsNull() && own.IsZero():
			own.Set(theirs)
		case !written.IsNull() && it.key == other.key && !reflect.DeepEqual(written.Any(), field.Value.Any()):
			differing = field.Key
		}
	}
	return differing
}
