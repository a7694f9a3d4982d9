package main

import (
	"context"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// Only the first bytes of messages are read, so the fields must be where they are expected.
func TestVersionsOfPeers(t *testing.T) {
	for _, c := range []struct {
		name    string
		read    func([]byte) (uint64, bool, error)
		message proto.Message
		updates bool
	}{
		{"watch created", readWatch, &etcdserverpb.WatchResponse{Header: &etcdserverpb.ResponseHeader{ClusterId: 1 << 63, MemberId: 1 << 62, Revision: 70_000, RaftTerm: 9}, Created: true}, false},
		{"event", readWatch, &etcdserverpb.WatchResponse{Header: &etcdserverpb.ResponseHeader{ClusterId: 1 << 63, MemberId: 1 << 62, Revision: 70_000, RaftTerm: 9}, Events: []*mvccpb.Event{
			{Kv: &mvccpb.KeyValue{Key: []byte(key(1)), Value: []byte(body(1))}},
		}}, true},
		{"empty cache", readXDS, &discoveryv3.DeltaDiscoveryResponse{SystemVersionInfo: "70000", Nonce: "1"}, false},
		{"resource", readXDS, &discoveryv3.DeltaDiscoveryResponse{SystemVersionInfo: "70000", Nonce: "2", Resources: []*discoveryv3.Resource{
			{Name: key(1), Resource: &anypb.Any{Value: []byte(body(1))}},
		}}, true},
	} {
		whole, err := proto.Marshal(c.message)
		if err != nil {
			t.Fatal(err)
		}
		version, updates, err := c.read(whole[:min(len(whole), headSize)])
		if version != 70_000 || updates != c.updates || err != nil {
			t.Errorf("%s: version %d, updates %v, %v", c.name, version, updates, err)
		}
		if _, _, err := c.read([]byte{0xff}); err == nil {
			t.Errorf("%s: nonsense has a version", c.name)
		}
	}
}

func TestLastWatcher(t *testing.T) {
	at := time.Now()
	w := &watchers{all: []*watcher{
		{versions: []version{{1, at}, {2, at.Add(time.Second)}, {3, at.Add(2 * time.Second)}}},
		{versions: []version{{1, at}, {3, at.Add(3 * time.Second)}}}, // This edge received two changes at once.
	}}
	first, last, err := w.Await(t.Context(), 2)
	if err != nil || !first.Equal(at.Add(time.Second)) || !last.Equal(at.Add(3*time.Second)) {
		t.Errorf("first %v, last %v, %v", first.Sub(at), last.Sub(at), err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := w.Await(ctx, 4); err == nil {
		t.Error("version 4 has arrived")
	}
}
