package template

import "testing"

func TestMapKeysKeepTheirTypes(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`$m.size() $m`, "2 {7=a, 7=b}"},
		{`$m.get(7) $m.get('7') $m[7] $m['7'] $m.containsKey(7.0)`, "a b a b false"},
		{`#set($m[7] = 'c')$m.put('7', 'd') $m`, "b {7=c, 7=d}"},
		{`$m.remove(7) $m.containsKey(7) $m['7']`, "a false b"},
		{`#set($m[true] = 'c')$m.remove('7') $m[true] $m.containsKey('true')`, "b c false"},
		{`#foreach($k in $m.keySet())#set($n = $k + 1)$n$m[$k] #end`, "8a 71b "},
		{`#foreach($e in $m.entrySet())$m.get($e.key)$m.get($e.getKey())#end`, "aabb"},
		{`#set($n = {})$!n.putAll($m)$n.equals($m) $m.equals({7: 'b', '7': 'a'})`, "true false"},
		{`#foreach($i in [10..30])#set($m[$i] = 1)#set($m["$i"] = 2)#end$m.size() $m[20] $m['20']`, "44 1 2"},
	} {
		got, err := render(`#set($m = {7: 'a', '7': 'b'})`+c.text, &Input{})
		if err != nil || got != c.want {
			t.Errorf("%s: got %q, %v, want %q", c.text, got, err, c.want)
		}
	}
}
