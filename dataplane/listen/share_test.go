package listen

import "testing"

func TestConnectionCountsOnceAndOnlyWhileOpen(t *testing.T) {
	server := &Server{}
	server.apiConnections.Size = 34
	var open []*Connection
	for c := (&Connection{server: server}); c.ChargeTo("busy") == nil; c = (&Connection{server: server}) {
		t.Cleanup(c.release)
		open = append(open, c)
	}
	for name, c := range map[string]*Connection{"open": open[0], "closed": {server: server, isClosed: true}, "in memory": nil} {
		if err := c.ChargeTo("busy"); err != nil || server.apiConnections.Used() != 32 {
			t.Errorf("%s: got %v with %d connections, want the 32 of a lone API", name, err, server.apiConnections.Used())
		}
	}
}
