package apifile

import (
	"slices"
	"testing"
)

func TestChangedLookupsAreThoseOfBothFiles(t *testing.T) {
	old := Attachment{lookups: map[string]string{"kept": "/a", "changed": "/b", "removed": "/c"}}
	changed := Attachment{lookups: map[string]string{"kept": "/a", "changed": "/d", "added": "/e"}}
	if got := ChangedLookups(old, changed); !slices.Equal(got, []string{"changed"}) {
		t.Errorf("got %v", got)
	}
}
