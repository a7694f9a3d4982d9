package profilefile

import (
	"reflect"
	"testing"
	"time"

	"github.com/posternhq/postern/dnsprop/propagation"
)

func TestBase(t *testing.T) {
	for _, base := range []string{"instant", "fast", "aws", "hostile"} {
		name, content, err := Parse([]byte("{name: mine, negative-ttl: 7s, base: "+base+"}"), nil)
		if err != nil {
			t.Fatal(err)
		}
		want, _ := propagation.LookupProfile(base)
		want.Name = "mine"
		want.NegativeTTL = 7 * time.Second
		if got, err := propagation.ResolveProfile(name, content); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", base, got, err, want)
		}
	}
}
