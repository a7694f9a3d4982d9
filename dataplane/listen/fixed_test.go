package listen

import "testing"

func TestParseEndpointListener(t *testing.T) {
	for text, valid := range map[string]bool{
		"0.0.0.0:9443=10.96.0.50": true,
		":9443=10.96.0.50":        true,
		"[::]:9443=10.96.0.50":    true,
		":9443":                   false,
		"9443=10.96.0.50":         false,
		":0=10.96.0.50":           false,
		":9443=10.96.0.50:443":    false,
		":9443=vpce-1":            false,
		":9443=0.0.0.0":           false,
	} {
		if _, err := ParseEndpointListener(text); (err == nil) != valid {
			t.Errorf("parse %q: got error %v, want valid = %v", text, err, valid)
		}
	}
}
