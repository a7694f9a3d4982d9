package syncclient

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	original       = `cluster{id:"a"}`
	unrelated      = `cluster{id:"b"}`
	restoredFirst  = `cluster{id:"c" restored_unix_nano:1 first_version:100}`
	restoredSecond = `cluster{id:"d" restored_unix_nano:2 first_version:100}`
)

func offer(cluster string) string { return "offer{" + cluster + "}" }

// join lets the client store version 150 of a cluster, and restarts it.
func (d *dialogue) join(cluster string) {
	d.Helper()
	d.start()
	d.say(offer(cluster))
	d.publish(150)
	d.expect("no level=")
	d.start()
	d.expect("install 150", "no level=")
}

// A client follows one cluster, and leaves it only for a cluster that was restored later.
func TestClientFollowsOneCluster(t *testing.T) {
	const removal = "refused{removed:true}"
	for name, tt := range map[string]struct {
		joined  string
		says    []string
		version uint64
		want    []string
	}{
		"its own cluster":         {original, []string{offer(original)}, 200, []string{"install 200", "no level="}},
		"an unrelated cluster":    {original, []string{offer(unrelated)}, 200, []string{"no install", "level=WARN", "no ended:"}},
		"the cluster of a backup": {restoredFirst, []string{offer(original)}, 200, []string{"no install"}},
		"an older version":        {original, []string{offer(original)}, 149, []string{"no install", "older than 150"}},
		"a later restore": {
			restoredFirst, []string{offer(restoredSecond)}, 120, []string{"rewind=true", "install 120", "another cluster"},
		},
		"a refusal after that": {
			original, []string{offer(restoredFirst), "refused{}"}, 0, []string{"install 0 full=true", "level=WARN"},
		},
		"any other refusal":        {original, []string{offer(original), "refused{}"}, 0, []string{"no install"}},
		"a bad version after that": {original, []string{offer(restoredFirst)}, 0, []string{"no full=true"}},
		"an older release":         {restoredFirst, []string{"current{index:150}", "query{}"}, 200, []string{"install 200"}},
		"a lease from before":      {restoredFirst, []string{"current{index:50 echo:NOW}"}, 200, []string{"no install"}},
		"a removal from before":    {restoredFirst, []string{removal}, 0, []string{"no ended:", "names no cluster"}},
		"a removal":                {restoredFirst, []string{offer(restoredFirst), removal}, 0, []string{"ended: the place was removed"}},
	} {
		t.Run(name, func(t *testing.T) {
			converse(t, func(d *dialogue) {
				d.join(tt.joined)
				d.say(tt.says...)
				d.publish(tt.version)
				d.expect(tt.want...)
			})
		})
	}
}

func TestOnlyAnIdleEphemeralProcessGivesWayToAnotherCluster(t *testing.T) {
	for _, tt := range []struct {
		isEphemeral  bool
		bound        time.Duration
		joined, want string
	}{
		{true, time.Minute, original, "ended: the place was removed"},
		{false, time.Minute, original, "no ended:"},
		{true, 0, original, "no ended:"},
		{true, time.Minute, restoredFirst, "no ended:"},
	} {
		converse(t, func(d *dialogue) {
			d.cfg.Ephemeral = tt.isEphemeral
			d.cfg.Places[0].MaxStaleness = tt.bound
			d.join(tt.joined)
			d.say(offer(unrelated))
			d.expect(tt.want)
		})
	}
}

func TestClientLeavesANodeThatIsCutOff(t *testing.T) {
	for name, tt := range map[string]struct {
		joined          string
		cluster, health any
		want            string
	}{
		"for a node in contact":       {original, original, "status:SERVING", "n3 hello"},
		"not for one without contact": {original, original, "status:NOT_SERVING", "no hello"},
		"not for another cluster":     {original, unrelated, "status:SERVING", "no hello"},
	} {
		t.Run(name, func(t *testing.T) {
			converse(t, func(d *dialogue) {
				d.join(tt.joined)
				d.respond("n3 GetCluster", tt.cluster)
				d.respond("n3 Check", tt.health)
				if d.client.CheckServer(d.Context(), "n1", dialogueConn{d, "n1"}) == nil {
					d.Error("a node was trusted before it had named its cluster")
				}
				d.say(offer(tt.joined), `current{nodes:["n2","n3"]}`)
				d.wait(time.Minute)
				d.expect("no Check")
				d.say("current{cut_off:true}")
				d.wait(settling)
				d.expect(tt.want, "no n1 Check", "no stream ended")
			})
		})
	}
}

func TestLeave(t *testing.T) {
	for _, tt := range []struct {
		response            any
		isEphemeral, wantOK bool
	}{
		{"", false, true},
		{status.Error(codes.NotFound, ""), false, true},
		{errDown, false, false},
		{errDown, true, true},
	} {
		converse(t, func(d *dialogue) {
			d.cfg.Ephemeral = tt.isEphemeral
			d.join("")
			d.stop()
			d.expect("stopped:true", "no level=")
			d.respond("n1 RemovePlace", tt.response)
			if err := d.client.Leave(d.Context()); (err == nil) != tt.wantOK {
				d.Errorf("%+v: got %v", tt, err)
			}
			d.start()
			d.expect("no install")
		})
	}
}
