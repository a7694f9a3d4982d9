package function

import (
	"net"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestAdvertisedAddress(t *testing.T) {
	for _, c := range []struct {
		listen, advertise, want string
		token                   bool
	}{
		{"", "", "127.0.0.1:PORT", false},
		{":0", "", "127.0.0.1:PORT", false},
		{"", "functions.test", "functions.test:PORT", true},
		{"127.0.0.1:0", "functions.test:80", "functions.test:80", false},
	} {
		cmd := &serveCmd{Client: cli.Client{API: []string{"http://127.0.0.1:1"}}, Listen: c.listen, Advertise: c.advertise}
		l, got, err := cmd.listen(&cli.Globals{})
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
		_, port, _ := net.SplitHostPort(l.Addr().String())
		want := strings.Replace(c.want, "PORT", port, 1)
		if token := cmd.tokenFor(l) != ""; got != want || token != c.token {
			t.Errorf("--listen %q --advertise-address %q: got %s, token %v; want %s, token %v", c.listen, c.advertise, got, token, want, c.token)
		}
	}
	for _, text := range []string{"http://host", "0.0.0.0", "[::]:80", ":80", "host:0", "host:70000", "host/path", "fd00::1"} {
		if _, _, err := parseAdvertised(text); err == nil {
			t.Errorf("--advertise-address %q: got no error, want a usage error", text)
		}
	}
}
