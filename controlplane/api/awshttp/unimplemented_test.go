package awshttp

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/test/servicetest"
)

// Every lacking member is refused with the same error, whichever protocol carries it.
func TestLackingMembers(t *testing.T) {
	for _, l := range servicetest.LackingMembers(t) {
		request := dynamicpb.NewMessage(l.Method.Input())
		var owner protoreflect.Message = request
		for _, f := range l.Path[:len(l.Path)-1] {
			if f.IsList() {
				owner = owner.Mutable(f).List().AppendMutable().Message()
			} else {
				owner = owner.Mutable(f).Message()
			}
		}
		constraint.SetLacking(owner, l.Field(), "x")
		l.WantRefused(t, "gRPC", request)

		lacking := messageShapeOf(owner.Descriptor()).unimplemented
		m := lacking[slices.IndexFunc(lacking, func(m *member) bool { return m.desc == l.Field() })]
		query, _ := newFormTree(url.Values{m.query + ".member.1.Type": {"x"}})
		xml := fmt.Appendf(nil, "<%s><%s><A>x</A></%[2]s></%[1]s>", owner.Descriptor().Name(), m.xml)
		for via, read := range map[string]func() *apierr.Error{
			"JSON":    func() *apierr.Error { return readJSON(fmt.Appendf(nil, `{%q: {"A": 1}}`, m.json), owner) },
			"XML":     func() *apierr.Error { return readXML(xml, "", owner) },
			"a query": func() *apierr.Error { return query.readMessage(owner, "") },
		} {
			owner.Clear(l.Field())
			if err := read(); err != nil {
				t.Errorf("read %s from %s: %v", m.json, via, err)
			}
			l.WantRefused(t, via, request)
		}
		owner.Clear(l.Field())
		for _, nothing := range []string{`null`, `false`, `""`, `[]`} {
			if err := readJSON(fmt.Appendf(nil, `{%q: %s}`, m.json, nothing), owner); err != nil || owner.Has(l.Field()) {
				t.Errorf("%s: %s counts as set (error %v), want it ignored", m.json, nothing, err)
			}
		}
	}
}

func TestLackingMemberInTheURL(t *testing.T) {
	base := front(t, &services{})
	got := send(t, "GET", base+"/2015-03-31/functions?MasterRegion=ALL", "", "Authorization", signature("A", "us-west-2", "lambda"))
	if got.status != http.StatusNotImplemented {
		t.Errorf("ListFunctions with MasterRegion: got status %d, want 501", got.status)
	}
}
