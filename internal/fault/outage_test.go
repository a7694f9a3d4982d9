package fault

import (
	"strings"
	"testing"
)

func TestOutageSyntax(t *testing.T) {
	for text, total := range map[string]bool{
		"zone us-west-2a down":                 true,
		"zone us-west-2a down 30%":             false,
		"zone us-west-2a slow 2s 1s 30%":       false,
		"region us-west-2 down":                true,
		"endpoint vpce-1 down":                 true,
		"endpoint vpce-1 down 5%":              false,
		"target 10.0.1.5 slow 2s":              false,
		"target i-1 slow 2s 10%":               false,
		"peering pcx-1 slow 2s 500ms 10%":      false,
		"attachment tgw-attach-1 slow 2s 1s":   false,
		"function arn:aws:lambda:a status 429": false,
		`endpoint "Shop,  \"front\"" down`:     true,
		`target "down" down`:                   true,
	} {
		f, err := Parse(text)
		if err != nil || f.String() != text || f.IsTotalOutage() != total {
			t.Errorf("Parse(%q) = %q, %v with IsTotalOutage %v, want the same text and %v", text, f, err, f.IsTotalOutage(), total)
		}
	}
	for text, want := range map[string]string{
		"zone a down":                "full name of an availability zone",
		"zone us-west-2 down":        "full name of an availability zone",
		"region us-west-2a down":     "must be a region",
		"region us-west-2 slow 1s":   "must be down",
		"peering pcx-1 status 503":   "must be down or slow",
		"function orders status 200": "400 to 599",
		`endpoint "" down`:           "the target is missing",
		`endpoint "a b down`:         "the closing quote is missing",
		"endpoint down":              "the target is missing",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) fails with %v, want %q", text, err, want)
		}
	}
}

func TestParseArguments(t *testing.T) {
	for want, arguments := range map[string][]string{
		`endpoint "front door" down 5%`: {"endpoint", "front door", "down", "5%"},
		`endpoint "front door" down`:    {`endpoint "front door" down`},
		"function orders slow 1s":       {"function", "orders slow", "1s"},
	} {
		if f, err := ParseArguments(arguments); err != nil || f.String() != want {
			t.Errorf("ParseArguments(%q) = %q, %v, want %q", arguments, f, err, want)
		}
	}
}

// Earlier releases apply every stored outage that has a share and a target which they know, and have no first N.
func TestWhatEarlierReleasesApply(t *testing.T) {
	for text, want := range map[string]float64{
		"function orders status 503":         1,
		"function orders status 503 50%":     0.5,
		"function orders status 503 first 2": 0,
		"api orders status 503":              1,
		"calls all status 503 first 2":       0,
		"calls all down":                     0,
	} {
		if share := must(t, text)[0].Fault.Outage().GetShare(); share != want {
			t.Errorf("%s: the share is %v, want %v", text, share, want)
		}
	}
}
