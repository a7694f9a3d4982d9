package lambda

import (
	"fmt"
	"testing"
)

func TestMembers(t *testing.T) {
	list, err := Members([]byte(` {"b": 12345678901234567890, "B":1.50, "a":"é\n", "n":null, "t":true, "l":[1], "o":{}} `))
	got := fmt.Sprint(err)
	for _, m := range list {
		text, ok := m.Text()
		got += fmt.Sprintf(" %s:%s:%q:%t", m.Name, m.Kind(), text, ok)
	}
	const want = `<nil> b:number:"12345678901234567890":true B:number:"1.50":true a:string:"é\n":true n:null:"":false t:bool:"true":true l:array:"":false o:object:"":false`
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for _, wrong := range []string{``, `[]`, `"a"`, `{`, `{"a"`, `{"a":}`, `{"a":1`, `{a:1}`, `null`} {
		if list, err := Members([]byte(wrong)); err == nil {
			t.Errorf("%s: got %v", wrong, list)
		}
	}
}
