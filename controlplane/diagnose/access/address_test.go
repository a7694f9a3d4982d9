package access

import "testing"

func TestAddressClass(t *testing.T) {
	const inTen = `{"ipaddress": {"aws:vpcsourceip": ["10.1.0.0/16", "10.2.0.7"]}}`
	for _, c := range []struct {
		a, b, policy string
		alike        bool
	}{
		{"10.1.1.0/24", "10.1.2.0/24", inTen, true},
		{"10.3.1.0/24", "10.4.1.0/24", inTen, true},
		{"10.1.1.0/24", "10.3.1.0/24", inTen, false},
		{"10.2.0.0/24", "10.2.1.0/24", inTen, false},
		{"10.2.0.7/32", "10.2.0.8/32", inTen, false},
		{"10.1.1.0/24", "10.1.2.0/24", `{"stringlike": {"aws:vpcsourceip": "10.1.1.*"}}`, false},
	} {
		if alike := addressClass([]string{c.a}, c.policy) == addressClass([]string{c.b}, c.policy); alike != c.alike {
			t.Errorf("%s and %s under %s: got alike = %t, want %t", c.a, c.b, c.policy, alike, c.alike)
		}
	}
}
