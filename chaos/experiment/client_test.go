package experiment

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	builtInClient  = "from: vpc-1, url: 'https://a/'"
	zoneDown       = "{type: action, name: z, provider: {type: postern, fault: zone us-west-2a down}},"
	killLeader     = "{type: action, name: k, provider: {type: postern, fault: process leader kill}},"
	runScript      = "{type: action, name: s, provider: {type: process, path: ./break}},"
	clientRecovers = "{type: probe, name: r, tolerance: [0, 9], provider: {type: postern, recovery: client}},"
)

// checkClient checks that an experiment has the wanted problem, or none if want is empty.
func checkClient(t *testing.T, client, method, want string) {
	t.Helper()
	text := fmt.Sprintf("title: t\ndescription: d\nextensions: [{name: postern, client: {%s}}]\nmethod: [%s]", client, method)
	if _, problems := Parse([]byte(text)); (len(problems) == 0) != (want == "") || !strings.Contains(fmt.Sprint(problems), want) {
		t.Errorf("%s\ngot the problems %v, want %q", text, problems, want)
	}
}

func TestSettingsOfAClient(t *testing.T) {
	const program = "from: vpc-1, command: [sleep, 1]"
	for client, want := range map[string]string{
		builtInClient + ", sign: true, body: b, cache: none": "",
		program + ", persistent: true, cache: none":          "",
		program + ", interval: 10ms, timeout: 10m":           "",
		"url: 'https://a/'":                                  "needs a place",
		"command: [a]":                                       "needs a place",
		"from: vpc-1":                                        "a URL or a command",
		"from: vpc-1, command: [[a]]":                        "an item of the command",
		builtInClient + ", persistent: true":                 "only a command",
		program + ", sign: true":                             "signs its own",
		program + ", body: b":                                "its own body",
		program + ", cache: none":                            "needs a persistent command",
		program + ", interval: 9ms":                          "10ms to 1m",
		program + ", interval: 61s":                          "10ms to 1m",
		program + ", timeout: 11m":                           "at most 10m",
		program + ", timeout: 0s":                            "must be a time",
	} {
		checkClient(t, client, zoneDown+clientRecovers, want)
	}
}

// An experiment with the probe `recovery: client` must judge the client after its last disruption, or its pass would mean nothing.
func TestStepsBesideAClient(t *testing.T) {
	const unjudged, noOutage, noBounds = "nothing judges the client", "or an outage such as", "two numbers of milliseconds"
	for method, want := range map[string]string{
		runScript + clientRecovers:            "",
		zoneDown:                              unjudged,
		clientRecovers + zoneDown:             unjudged,
		zoneDown + clientRecovers + runScript: unjudged,
		zoneDown + strings.Replace(clientRecovers, "tolerance: [0, 9], ", "", 1):       unjudged,
		zoneDown + strings.Replace(clientRecovers, "name: r", "name: r, dry: true", 1): unjudged,
		killLeader + clientRecovers: noOutage,
		strings.Replace(zoneDown, "down", "down, for: 5s", 1) + clientRecovers: noOutage,
		strings.Replace(clientRecovers, "[0, 9]", "[0, 120,000]", 1):           noBounds,
		strings.Replace(clientRecovers, "[0, 9]", "[-1, 9]", 1):                noBounds,
	} {
		checkClient(t, builtInClient, method, want)
	}
	checkClient(t, "command: [a]", runScript+killLeader, "")
	checkClient(t, builtInClient+"}, cluster: {nodes: 5", zoneDown+clientRecovers, "remove cluster")
}

func TestProgramReplacesTheClientOfAFile(t *testing.T) {
	program := Client{Command: []string{"curl", "{{url}}"}, Interval: time.Second}
	text, err := AsQuestionAbout(program, []byte("title: t\ndescription: d\nmethod: ["+killLeader+"]\n"+
		"extensions: [{name: other}, {name: postern, client: {"+builtInClient+"}}]"))
	e, problems := Parse(text)
	if err != nil || len(problems) > 0 || !reflect.DeepEqual(*e.Client, program) {
		t.Fatalf("got %s with the problems %v and %v", text, err, problems)
	}
	if got := program.WithDefaults().Timeout; got != 10*time.Second {
		t.Errorf("a program has the timeout %v, want 10s", got)
	}
	withURL := Client{URL: "https://a/", Command: program.Command}
	if !program.NeedsURL() || withURL.NeedsURL() || (Client{Command: []string{"curl"}}).NeedsURL() {
		t.Error("only a command with {{url}} and without a URL needs one")
	}
	for _, mistake := range []string{"[a]", "{"} {
		if got, err := AsQuestionAbout(program, []byte(mistake)); err != nil || string(got) != mistake {
			t.Errorf("%s became %s, %v", mistake, got, err)
		}
	}
}

func TestCommandKeepsItsWords(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"\n", "  ", "\t", "def f():", "- a", "# b", `"`, "'", "\\", "1", "null", "é", "\r\n"}
	for range 500 {
		var script string
		for range r.IntN(6) {
			script += pieces[r.IntN(len(pieces))]
		}
		want := []string{"python3", "-c", script}
		text, err := AsQuestionAbout(Client{Command: want}, []byte("title: t\ndescription: d\nmethod: ["+killLeader+"]\n"))
		if err != nil {
			t.Fatalf("%q: %v", script, err)
		}
		if e, mistakes := Parse(text); len(mistakes) > 0 || !slices.Equal(e.Client.Command, want) {
			t.Fatalf("%q became:\n%s%v", script, text, mistakes)
		}
	}
}
