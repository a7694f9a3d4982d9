package vpcclient

import (
	"encoding/json"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

// Activity is a line of Config.ActivityLog. One of its fields is set.
type Activity struct {
	// Lookup is a name that the client resolves, in lower case and without a final dot.
	Lookup string `json:"lookup,omitempty"`
	// Connect is the host to which the client opens a TCP connection.
	Connect string `json:"connect,omitempty"`
}

func (p *Proxy) logActivity(a Activity) {
	if p.cfg.ActivityLog == nil {
		return
	}
	if err := json.NewEncoder(p.cfg.ActivityLog).Encode(a); err != nil {
		p.log.Warn("can't write the activity log", "error", err)
	}
}

func (p *Proxy) logLookup(query []byte) {
	var m dnsmessage.Message
	if p.cfg.ActivityLog != nil && m.Unpack(query) == nil && len(m.Questions) == 1 {
		p.logActivity(Activity{Lookup: strings.ToLower(strings.TrimSuffix(m.Questions[0].Name.String(), "."))})
	}
}
