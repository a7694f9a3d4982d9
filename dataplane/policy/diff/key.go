package diff

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
)

// keyShape describes the values that edges set for a condition key.
type keyShape struct {
	forms []string
	test  func(string) bool
	first []string
	// private and public give the key's presence in calls to private and public APIs: '-' never, '+'
	// always, '?' sometimes.
	private, public byte
	// authenticated is true if anonymous requests never have the key.
	authenticated bool
	// signed is true if every request from an authenticated caller has the key.
	signed bool
	// empty is true if the value can be the empty string.
	empty bool
}

// keyShapes follows the API Gateway Developer Guide, "AWS condition keys that can be used
// in API Gateway resource policies". Edges don't set other keys.
var keyShapes = sync.OnceValue(func() map[string]keyShape {
	return map[string]keyShape{
		"aws:sourcevpc":              {forms: []string{"vpc-{k+}"}, private: '+', public: '-'},
		"aws:sourcevpce":             {forms: []string{"vpce-{k+}"}, private: '+', public: '-'},
		"aws:sourcevpcarn":           {forms: []string{"arn:aws:ec2:{r+}:{d12}:vpc/vpc-{k+}"}, private: '?', public: '-'},
		"aws:vpcsourceip":            {forms: []string{"{h+}"}, test: isAddress, first: []string{"10.0.0.1"}, private: '+', public: '-'},
		"aws:sourceip":               {forms: []string{"{h+}"}, test: isAddress, first: []string{"203.0.113.1"}, private: '-', public: '+'},
		"aws:referer":                {forms: []string{"{v+}"}, private: '?', public: '?'},
		"aws:useragent":              {forms: []string{"{v}", "{v}{t*}{v}"}, private: '?', public: '?'},
		"aws:securetransport":        {forms: []string{"true"}, private: '+', public: '+'},
		"aws:resourceaccount":        {forms: []string{"{d12}"}, first: []string{exampleAccount}, private: '+', public: '+'},
		"aws:requestedregion":        {forms: []string{"{r+}"}, first: []string{exampleRegion}, private: '+', public: '+'},
		"aws:principalisawsservice":  {forms: []string{"false"}, private: '?', public: '?', authenticated: true, signed: true},
		"aws:viaawsservice":          {forms: []string{"false"}, private: '?', public: '?', authenticated: true, signed: true},
		"aws:tokenissuetime":         {forms: timesOfCentury(), test: isTime, private: '?', public: '?', authenticated: true},
		"aws:multifactorauthpresent": {forms: []string{"true", "false"}, private: '?', public: '?', authenticated: true},
		"aws:multifactorauthage":     {forms: []string{"{d}", "{1}{d+}"}, private: '?', public: '?', authenticated: true},
		"aws:principalorgid":         {forms: []string{"o-{k+}"}, private: '?', public: '?', authenticated: true},
		"aws:principalorgpaths": {
			forms:   []string{"o-{k+}/r-{k+}/", "o-{k+}/r-{k+}/ou-{r+}/"},
			private: '?', public: '?', authenticated: true,
		},
	}
})

// implied reports whether policy.Query derives the key's value from the resource or the principal, as it
// does for aws:RequestedRegion. The comparison ignores that dependency and lets the key have any value. It
// may therefore report a difference that requires an unrealistic value, but it never misses a difference.
func implied(key string) bool {
	return key == "aws:resourceaccount" || key == "aws:requestedregion" || shapeOf(key).signed
}

var tagShape = keyShape{forms: []string{"{t+}"}, private: '?', public: '?', authenticated: true, empty: true}

const tagPrefix = "aws:principaltag/"

func shapeOf(key string) keyShape {
	if strings.HasPrefix(key, tagPrefix) {
		return tagShape
	}
	if s, ok := keyShapes()[key]; ok {
		return s
	}
	return keyShape{private: '-', public: '-'}
}

func isAddress(s string) bool {
	a, err := netip.ParseAddr(s)
	return err == nil && a.Zone() == "" && !a.Is4In6() && a.String() == s
}

// These constants are the three cases that the search tries for a condition key: the key is absent, has a
// non-empty value, or is the empty string. They are indexes into dimension.spaces.
const (
	spaceAbsent = iota
	spaceText
	// spaceEmpty is a single empty string, which ForAllValues and ForAnyValue treat as an empty set.
	spaceEmpty
)

// newKey describes the values that the search can choose for a condition key that is independent of the
// rest of the request. The key can be absent, non-empty or empty.
func newKey(key string, shape func(...string) language) *dimension {
	s := shapeOf(key)
	_, known := policy.LookupKey(key)
	single := known || strings.HasPrefix(key, tagPrefix)
	text := &space{name: "text", texts: true, list: !single,
		in:     [numModes]bool{s.private != '-', s.public != '-', true},
		stated: &base{languages: []language{shape("{t+}")}, all: true}}
	if s.forms != nil {
		text.edge = &base{languages: []language{shape(s.forms...)}, test: s.test, first: s.first}
	}
	// These two keys come from HTTP headers, and an empty header counts as an absent key.
	header := key == "aws:referer" || key == "aws:useragent"
	return &dimension{name: key, memo: map[string]*value{}, spaces: []*space{
		spaceAbsent: {name: "absent", in: [numModes]bool{s.private != '+', s.public != '+', true}},
		spaceText:   text,
		spaceEmpty:  {name: "empty", fixed: []string{""}, in: [numModes]bool{s.empty, s.empty, !header}},
	}}
}

// newFixedKey describes a condition key whose values are fixed, so that the search has nothing to choose.
func newFixedKey(key string, values []string) *dimension {
	s := &space{name: "given", fixed: values, in: [numModes]bool{true, true, true}}
	return &dimension{name: key, memo: map[string]*value{}, spaces: []*space{s}}
}

// timeLayout is the format of aws:CurrentTime, from which aws:EpochTime follows.
const timeLayout = "2006-01-02T15:04:05Z"

// timeForms returns format strings (see shape) that together match all times in the layout of
// aws:CurrentTime. year is the format of the year, such as "20{d2}".
func timeForms(year string) []string {
	days := map[string][]string{}
	for m := range 12 {
		month := string([]byte{'0' + byte((m+1)/10), '0' + byte((m+1)%10)})
		days[month] = []string{"0{1}", "1{d}", "2{d}"}
		switch month {
		case "02":
			// February gets no days beyond the 29th. The function isTime rejects the 29th in years that are
			// not leap years.
		case "04", "06", "09", "11":
			days[month] = append(days[month], "30")
		default:
			days[month] = append(days[month], "30", "31")
		}
	}
	var out []string
	for month, list := range days {
		for _, day := range list {
			for _, hour := range []string{"0{d}", "1{d}", "20", "21", "22", "23"} {
				out = append(out, year+"-"+month+"-"+day+"T"+hour+":{5}{d}:{5}{d}Z")
			}
		}
	}
	slices.Sort(out)
	return out
}

// These values are built on first use, because most programs never compare policies.
var (
	timesOfCentury   = sync.OnceValue(func() []string { return timeForms("20{d2}") })
	timesOfMillennia = sync.OnceValue(func() []string { return timeForms("{2}{d3}") })
)

func isTime(s string) bool {
	_, err := time.Parse(timeLayout, s)
	return err == nil
}

// The search considers only times between these limits. Much earlier times can have four-digit epoch
// seconds, which Date operators would misread as a year.
var (
	firstTime = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Unix()
	lastTime  = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC).Unix()
)

const (
	currentTime = "aws:currenttime"
	epochTime   = "aws:epochtime"
)

// newTime describes the request times that the search can choose from.
func newTime(shape func(...string) language) *dimension {
	text := &space{name: "time", texts: true, in: [numModes]bool{true, true, true},
		edge:   &base{languages: []language{shape(timesOfCentury()...)}, test: isTime, first: []string{"2030-01-01T00:00:00Z"}},
		stated: &base{languages: []language{shape(timesOfMillennia()...)}, test: isTime, first: []string{"2030-01-01T00:00:00Z"}}}
	return &dimension{name: currentTime, memo: map[string]*value{}, spaces: []*space{
		spaceAbsent: {name: "absent", in: [numModes]bool{loose: true}},
		spaceText:   text,
	}}
}
