package existing

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// page is the list of one kind in one file.
type page struct {
	kind      *kind
	file, key string
	root      *document.Value
}

func (p page) hasMore() bool {
	if truncated := textOf(p.root, "IsTruncated"); truncated != "" && textOf(p.root, "NextToken") == "" {
		return truncated == "true"
	}
	return textOf(p.root, "NextToken", "NextMarker", "NextRecordName", "Marker") != ""
}

var selectorInName = pattern.Lazy(`vpc-[0-9a-f]{8,}|Z[A-Z0-9]{6,}|\b[a-z]{2}(-gov)?-(north|south|east|west|central)+-\d`)

// ends reports whether p can be the last page of another page's list. A page does not repeat the token that has requested
// it, so this relies on the names of the files and on the first item.
func (p page) ends(other page) bool {
	isSameList := p.key == other.key && path.Dir(p.file) == path.Dir(other.file) &&
		slices.Equal(selectorInName().FindAllString(p.file, -1), selectorInName().FindAllString(other.file, -1))
	if !isSameList || p.hasMore() {
		return false
	}
	if p.kind != recordSets {
		return true
	}
	own, theirs := p.root.Get(p.key).Items, other.root.Get(p.key).Items
	if len(own) == 0 || len(theirs) == 0 || slices.ContainsFunc(own, func(v *document.Value) bool { return textOf(v, "Type") == "SOA" }) {
		return false
	}
	// The first page begins with the zone's apex. A later one is judged by its parent name.
	_, parent, _ := strings.Cut(canonical(textOf(theirs[0], "Name")), ".")
	return strings.HasSuffix(canonical(textOf(own[0], "Name")), parent)
}

// findCutLists finds the lists whose last page is missing.
func (all *inventory) findCutLists() {
	for _, p := range all.pages {
		if p.hasMore() && !slices.ContainsFunc(all.pages, func(last page) bool { return last.ends(p) }) {
			all.cut = append(all.cut, p)
			all.notes = appendNew(all.notes,
				wording.Quoted(p.file)+" is only one page of a list. Export it without --max-items and --no-paginate.")
		}
	}
}

// whyCut returns a reason if a list that could contain more resources beside an item is cut short, and otherwise "".
func (all *inventory) whyCut(k *kind, beside *item) string {
	for _, p := range all.cut {
		isElsewhere := path.Dir(p.file) != path.Dir(beside.file) &&
			slices.ContainsFunc(all.items[k], func(it *item) bool { return it.file == p.file && it.place != beside.place })
		if p.kind == k && !isElsewhere {
			return wording.Quoted(p.file) + " is cut short"
		}
	}
	return ""
}

// Gap is a part of an export that was not read, and whose absence no single hop shows.
type Gap struct{ File, Cause string }

// Gaps returns the gaps that could hide a caller or a way to an API. It takes the results of ReadFiles, and
// fails for an error in the form of the files. It needs no cluster, and does not validate the resources.
func Gaps(files []*adminv1.ExistingFile, ignored []string) ([]Gap, error) {
	all, err := parse(files)
	if err != nil {
		return nil, err
	}
	gaps := all.misspelled
	for _, p := range all.cut {
		if slices.Contains([]*kind{vpcs, subnets, endpoints, hostedZones}, p.kind) {
			gaps = append(gaps, Gap{p.file, "contains only some of the " + p.key})
		}
	}
	for _, name := range ignored {
		// A file that is too large or unreadable cannot be recognized as an export.
		content, _ := textfile.ReadRaw(name)
		match := firstKey().FindSubmatch(content)
		if match == nil {
			continue
		}
		key := decisiveKey(string(match[1]))
		isLoaded := slices.ContainsFunc(all.pages, func(p page) bool { return p.key == key && stem(p.file) == stem(name) })
		if key != "" && !isLoaded {
			gaps = append(gaps, Gap{name, "contains " + key + ", but is no *.json file"})
		}
	}
	return gaps, nil
}

// stem returns the part of a file's name that a backup or another format of the file shares.
func stem(name string) string {
	before, _, _ := strings.Cut(filepath.Base(name), ".")
	return before
}

// firstKey matches the start of the AWS CLI's output as JSON, YAML, text or a table.
var firstKey = pattern.Lazy(`^[\s{"|-]*(?:Describe|List)?(\w+)(?:[":\t]| +\|)`)

// decisiveKey returns the right spelling of a top-level key whose resources can decide who reaches an API, or "".
func decisiveKey(word string) string {
	for _, k := range []*kind{vpcs, subnets, routeTables, networkACLs, securityGroups, endpoints, hostedZones, recordSets} {
		if key := k.sources[0].key; strings.EqualFold(key, word) || strings.EqualFold(key, word+"s") {
			return key
		}
	}
	return ""
}
