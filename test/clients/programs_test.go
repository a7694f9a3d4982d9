package clients

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

// program is a client as people write it for AWS: it is given the URL of an API and knows nothing about Postern. fill
// replaces the placeholders in braces. Browsers have their own command and test.
type program struct {
	name  string
	args  []string
	stdin string
	// needs is a command that fails if a dependency of the program is missing.
	needs []string
	// ignores means that the program can't be told to use a proxy without changing its code or
	// its arguments.
	ignores bool
	// within means that the output contains other text besides the response.
	within bool
}

var programs = []program{
	{name: "curl", args: []string{"curl", "-sS", "{url}"}},
	{name: "wget", args: []string{"wget", "-q", "-O", "-", "{url}"}},
	{name: "urllib", args: []string{"python3", "{files}/urllib_get.py", "{url}"}},
	{name: "requests", args: []string{"python3", "{files}/requests_get.py", "{url}"}, needs: []string{"python3", "-c", "import requests"}},
	{name: "http.client", args: []string{"python3", "{files}/httpclient_get.py", "{url}"}, ignores: true},
	{name: "fetch", args: []string{"node", "{files}/fetch.js", "{url}"}},
	{name: "https", args: []string{"node", "{files}/https.js", "{url}"}},
	{name: "SDK", args: []string{"node", "{files}/sdk.js", "{url}"}, needs: []string{"node", "-e", "require('@smithy/signature-v4')"}},
	{name: "Java", args: []string{"java", "{files}/Get.java", "{url}"}},
	{name: "Go", args: []string{"{files}/get/get", "{url}"}},
	{
		name:  "s_client",
		args:  []string{"openssl", "s_client", "-quiet", "-verify_return_error", "-servername", "{host}", "-connect", "{host}:443"},
		stdin: "GET /test/ HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n", within: true, ignores: true,
	},
}

// ways maps each way of connecting into the VPC to its flags.
var ways = map[string][]string{
	"default": nil,
	"proxy":   {"--proxy"},
}

// TestPrograms calls a private API by its usual URL. The API's policy admits only the address
// that the client has in the VPC.
func TestPrograms(t *testing.T) {
	each(t, func(t *testing.T, l *lab) {
		for way, flags := range ways {
			t.Run(way, func(t *testing.T) {
				for _, p := range programs {
					t.Run(p.name, func(t *testing.T) {
						t.Parallel()
						if way == "proxy" && p.ignores {
							return
						}
						l.require(t, p)
						var args []string
						for _, a := range p.args {
							args = append(args, l.fill(a))
						}
						r := l.exec(t, append(flags, l.vpc), l.fill(p.stdin), args...)
						if got := strings.TrimSpace(r.stdout); r.exit != 0 || got != tenant.Body && !(p.within && strings.Contains(got, tenant.Body)) {
							t.Errorf("exit code %d of %q\n%s\n%s", r.exit, args, r.stdout, r.stderr)
						}
					})
				}
			})
		}
	})
}

// fill substitutes the API's URL and host and the test data directory into a string.
func (l *lab) fill(text string) string {
	return strings.NewReplacer("{url}", l.url(), "{host}", l.host, "{files}", l.files()).Replace(text)
}

// require skips the test if this user cannot start the program.
func (l *lab) require(t *testing.T, p program) {
	t.Helper()
	if !strings.HasPrefix(p.args[0], "{files}") {
		optional.Tool(t, p.args[0])
	}
	if len(p.needs) == 0 {
		return
	}
	if out, err := l.command(t.Context(), "env", p.needs...).CombinedOutput(); err != nil {
		optional.Missing(t, strings.Join(p.needs, " ")+": "+string(out))
	}
}
