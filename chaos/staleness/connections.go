package staleness

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/chaos/history"
)

// These are the answers to an attempt to open a connection.
const (
	answerAccepted = "accepted"
	answerBlocked  = "blocked"
)

// connectionsText is the Text of the question about new connections.
const connectionsText = "new connections"

func (c *ChangeTracker) addConnection(l history.Line) {
	text := answerAccepted
	if l.Outcome != history.OK {
		text = answerBlocked
		// The attempt was blocked from its start, although the client noticed that only at its timeout.
		l.Return = l.Call
	}
	seriesOf(c.connections, l.Target).add(l, answer{text: text})
}

// measureConnectionWindows returns the windows of new connections, for each address of the endpoint. The configuration
// says whether the command has blocked connections, because an edge that is down or slow causes the same failures.
func (c *ChangeTracker) measureConnectionWindows() Question {
	q := Question{Text: connectionsText, Resolution: Duration(c.interval)}
	addresses := slices.Sorted(maps.Keys(c.connections))
	if len(addresses) == 0 {
		return q
	}
	old := c.oldAnswers(c.connections)
	q.Before = old[addresses[0]].text
	var wasOpen, closed []string
	for _, address := range addresses {
		if old[address].text == answerAccepted {
			wasOpen = append(wasOpen, address)
			if c.connections[address].last().text == answerBlocked {
				closed = append(closed, address)
			}
		}
	}
	newlyBlocked := slices.ContainsFunc(wasOpen, func(address string) bool { return slices.Contains(c.config.Blocked, address) })
	restricted := c.config.Restricted && len(wasOpen) == len(addresses) && c.sawBlockedConnection()
	q.Changed = newlyBlocked || restricted || c.expected.Blocked
	switch {
	case c.config.NetworkUnknown != "" && (q.Changed || len(closed) > 0):
		q.Doubt = "The network's rules could not be checked: " + c.config.NetworkUnknown + "."
	case len(closed) > 0 && !q.Changed:
		q.Doubt = "New connections to " + closed[0] + " fail, although the network's rules allow them. `postern status` shows the edges."
	}
	if !q.Changed {
		return q
	}
	commit := c.affectingCommits()[0]
	at := c.commitTime(commit)
	q.Version = commit.Version
	q.Operation = commit.Key
	classify := func(s sample) (answerClass, int64) {
		if s.text == answerBlocked {
			return newAnswer, 0
		}
		return oldAnswer, at
	}
	stability, _ := c.measureStability(c.connections, func(string) classifier { return classify }, 0)
	q.Stability = &stability
	for _, address := range addresses {
		w := c.measureWindow(address, *c.connections[address], old[address], at, classify, fromMicroseconds)
		switch {
		case !slices.Contains(wasOpen, address) && w.State == Changed:
			w = Window{Place: address, State: Unchanged, Before: w.Before, After: w.After}
		case !slices.Contains(c.config.Blocked, address) && c.config.NetworkUnknown == "":
			// The rules still allow connections to this address, so waiting will not end the old answer.
			w.State = Unexpected
			w.After = answerAccepted
		}
		q.Windows = append(q.Windows, w)
	}
	return q
}

func (c *ChangeTracker) sawBlockedConnection() bool {
	for _, samples := range c.connections {
		if slices.ContainsFunc(*samples, func(s sample) bool { return s.sent >= c.started && s.text == answerBlocked }) {
			return true
		}
	}
	return false
}
