package route53

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// tag changes a zone's tags. Words are KEY=VALUE to add and KEY to remove.
func (l *zoneLab) tag(zone string, words ...string) error {
	req := &route53v1.ChangeTagsForResourceRequest{ResourceType: "hostedzone", ResourceId: zone}
	for _, word := range words {
		if key, value, ok := strings.Cut(word, "="); ok {
			req.AddTags = append(req.AddTags, &route53v1.Tag{Key: &key, Value: &value})
		} else {
			req.RemoveTagKeys = append(req.RemoveTagKeys, word)
		}
	}
	_, err := l.ChangeTagsForResource(l.Ctx(), req)
	return err
}

func (l *zoneLab) mustTag(zone string, words ...string) {
	l.Helper()
	if err := l.tag(zone, words...); err != nil {
		l.Fatal(err)
	}
}

func tagText(set *route53v1.ResourceTagSet) string {
	text := set.GetResourceType() + " " + set.GetResourceId()
	for _, t := range set.GetTags() {
		text += " " + t.GetKey() + "=" + t.GetValue()
	}
	return text
}

func TestTags(t *testing.T) {
	l := newZoneLab(t)
	public, private := l.makeZone("example.com", ""), l.makeZone("example.com", l.makeVPC())
	changes := l.newest().GetId()
	l.mustTag(public, "team=pets", "Team=other", "empty=", "old=1")
	l.mustTag(public, "team=dogs", "old", "absent")
	l.mustTag(private, "a=b")
	if got := l.newest().GetId(); got != changes {
		t.Errorf("tags caused the DNS change %s", got)
	}
	// Other writes to the zone keep its tags.
	l.mustChange(public, "CREATE www.example.com 60 A 192.0.2.1")
	_, err := l.UpdateHostedZoneComment(l.Ctx(), &route53v1.UpdateHostedZoneCommentRequest{Id: public, Comment: new("new")})
	if err != nil {
		t.Fatal(err)
	}
	one, err := l.ListTagsForResource(l.Ctx(), &route53v1.ListTagsForResourceRequest{ResourceType: "hostedzone", ResourceId: public})
	want := "hostedzone " + public + " Team=other empty= team=dogs"
	if got := tagText(servicetest.Must(t, one, err).GetResourceTagSet()); got != want {
		t.Errorf("tags %q, want %q", got, want)
	}
	both, err := l.ListTagsForResources(l.Ctx(), &route53v1.ListTagsForResourcesRequest{ResourceType: "hostedzone", ResourceIds: []string{private, public}})
	var got []string
	for _, set := range servicetest.Must(t, both, err).GetResourceTagSets() {
		got = append(got, tagText(set))
	}
	if diff := cmp.Diff([]string{"hostedzone " + private + " a=b", want}, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestTagLimits(t *testing.T) {
	l := newZoneLab(t)
	zone := l.makeZone("example.com", "")
	var words []string
	for i := range maxTags {
		words = append(words, fmt.Sprintf("k%d=v", i))
	}
	l.mustTag(zone, words...)
	l.mustTag(zone, "k0=changed")
	l.mustTag(zone, "k0", "new=v")
	for name, words := range map[string][]string{
		"nothing":        nil,
		"one too many":   {"more=v"},
		"no key":         {"=v"},
		"a long key":     {strings.Repeat("é", maxTagKey+1) + "=v"},
		"a long value":   {"k1=" + strings.Repeat("é", maxTagValue+1)},
		"reserved":       {"AWS:x=v"},
		"the same twice": {"k1=a", "k1=b"},
	} {
		t.Run(name, func(t *testing.T) { servicetest.WantCode(t, l.tag(zone, words...), "InvalidInput") })
	}
	l.mustTag(zone, "k1", strings.Repeat("é", maxTagKey)+"="+strings.Repeat("é", maxTagValue))
}

// Tag operations take IDs without a prefix. Policies match the ID exactly as it appears in the request.
func TestTaggedResources(t *testing.T) {
	l := newZoneLab(t)
	zone := l.makeZone("example.com", "")
	for _, c := range []struct{ kind, id, code, message string }{
		{"hostedzone", "Z1", "NoSuchHostedZone", "No hosted zone found with ID: Z1"},
		{"hostedzone", "", "NoSuchHostedZone", "No hosted zone found with ID: "},
		{"hostedzone", "hostedzone/" + zone, "NoSuchHostedZone", "No hosted zone found with ID: hostedzone/" + zone},
		{"hostedzone", "/hostedzone/" + zone, "InvalidInput",
			"1 validation error detected: Value '/hostedzone/" + zone + "' at 'resourceId' failed to satisfy constraint: Member must have length less than or equal to 32"},
		{"healthcheck", "h1", "NoSuchHealthCheck", "A health check with id h1 does not exist."},
		{"zone", zone, "InvalidInput", "1 validation error detected: Value 'zone' at 'resourceType' failed to satisfy constraint: Member must satisfy enum value set: [healthcheck, hostedzone]"},
	} {
		_, err := l.ListTagsForResource(l.Ctx(), &route53v1.ListTagsForResourceRequest{ResourceType: c.kind, ResourceId: c.id})
		servicetest.WantCode(t, err, c.code, c.message)
		_, err = l.ListTagsForResources(l.Ctx(), &route53v1.ListTagsForResourcesRequest{ResourceType: c.kind, ResourceIds: []string{zone, c.id}})
		servicetest.WantCode(t, err, c.code)
		_, err = l.ChangeTagsForResource(l.Ctx(), &route53v1.ChangeTagsForResourceRequest{ResourceType: c.kind, ResourceId: c.id, RemoveTagKeys: []string{"k"}})
		servicetest.WantCode(t, err, c.code, c.message)
	}
	_, err := l.ListTagsForResource(servicetest.As(t.Context(), "222222222222", servicetest.Region), &route53v1.ListTagsForResourceRequest{ResourceType: "hostedzone", ResourceId: zone})
	servicetest.WantCode(t, err, "NoSuchHostedZone")
	for _, ids := range [][]string{nil, strings.Fields(strings.Repeat(zone+" ", maxTaggedResources+1))} {
		_, err := l.ListTagsForResources(l.Ctx(), &route53v1.ListTagsForResourcesRequest{ResourceType: "hostedzone", ResourceIds: ids})
		servicetest.WantCode(t, err, "InvalidInput")
	}
}

func TestDNSSEC(t *testing.T) {
	l := newZoneLab(t)
	got, err := l.GetDNSSEC(l.Ctx(), &route53v1.GetDNSSECRequest{Id: l.makeZone("example.com", "")})
	if status := servicetest.Must(t, got, err).GetStatus().GetServeSignature(); status != "NOT_SIGNING" {
		t.Errorf("status %s", status)
	}
	_, err = l.GetDNSSEC(l.Ctx(), &route53v1.GetDNSSECRequest{Id: l.makeZone("example.com", l.makeVPC())})
	servicetest.WantCode(t, err, "InvalidArgument", "Operation is unsupported for private hosted zones.")
}
