package dnschange_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// serverAt is a DNS server that reports a fixed DNS time.
type serverAt time.Time

func (s serverAt) Ask(context.Context, syncv1.Domain, *syncv1.Query) (*ask.Asked, error) {
	progress := &syncv1.Answer_Progress{Progress: &dnsv1.Progress{Now: time.Time(s).UnixNano()}}
	return &ask.Asked{Replies: []*clusterv1.Reply{{Answer: &syncv1.Answer{Message: progress}}}}, nil
}

func TestDNSClockContinuesAfterACorrection(t *testing.T) {
	for name, write := range map[string]func(*nameLab){
		"a DNS change":  func(l *nameLab) { l.save(nil, namedAPI("abcde12345", "EDGE")) },
		"another write": func(l *nameLab) { l.VPC("10.0.0.0/16") },
		"a new speed": func(l *nameLab) {
			settings := proto.CloneOf(l.View().Settings())
			settings.DnsClock = propagation.ClockOf(settings.GetDnsClock()).WithSpeed(l.Now, 60).Proto()
			l.Cluster.Put(t, state.NewRecord(state.SettingsKey(), settings))
		},
	} {
		l := newNameLab(t)
		l.Now = l.Now.Add(time.Hour)
		write(l)
		reached := dnschange.Now(l.Config, l.View())
		l.Now = l.Now.Add(-time.Hour)

		behind := dnschange.NewClockKeeper(l.Config, serverAt(reached.Add(time.Second)))
		if skipped, err := behind.CatchUp(t.Context()); skipped != 0 || err != nil {
			t.Errorf("%s: a leader whose own clock is behind skipped %v: %v", name, skipped, err)
		}
		keeper := dnschange.NewClockKeeper(l.Config, serverAt(dnschange.Now(l.Config, l.View())))
		successor := dnschange.NewClockKeeper(l.Config, nil)
		want := time.Hour
		for _, k := range []*dnschange.ClockKeeper{keeper, keeper, successor} {
			if skipped, err := k.CatchUp(t.Context()); skipped != want || err != nil {
				t.Errorf("%s: skipped %v, want %v: %v", name, skipped, want, err)
			}
			want = 0
		}
		l.Now = l.Now.Add(time.Second)
		second := time.Duration(l.View().Settings().GetDnsClock().GetSpeed()) * time.Second
		if passed := dnschange.Now(l.Config, l.View()).Sub(reached); passed != second {
			t.Errorf("%s: a second later, the DNS clock is %v past the write, want %v", name, passed, second)
		}
	}
}
