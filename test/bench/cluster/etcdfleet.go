package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// fill writes a key for each API.
func (e *etcd) fill(ctx context.Context, n int) error {
	return inParallel(n-e.filled, func(i int) error {
		_, err := e.clients[i%len(e.clients)].Put(ctx, key(e.filled+i), body(0))
		return err
	}, func() { e.filled = max(e.filled, n) })
}

func key(i int) string { return fmt.Sprintf("api/%08d", i) }

// resourceSize is the size of an API with one method and a policy, as edges receive it.
const resourceSize = 850

func body(version int) string { return fmt.Sprintf("%-*d", resourceSize, version) }

func (e *etcd) next(context.Context) (change func(context.Context) (uint64, error), err error) {
	e.changes++
	i, value := rand.IntN(e.filled), body(e.changes)
	return func(ctx context.Context) (uint64, error) {
		put, err := e.clients[i%len(e.clients)].Put(ctx, key(i), value)
		if err != nil {
			return 0, err
		}
		return uint64(put.Header.GetRevision()), nil
	}, nil
}

// join watches all APIs from now on.
func (e *etcd) join(_ string, n int) (edges, error) {
	first, err := proto.Marshal(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{
		CreateRequest: &etcdserverpb.WatchCreateRequest{Key: []byte("api/"), RangeEnd: []byte("api0")},
	}})
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, m := range e.members {
		addresses = append(addresses, m.secure)
	}
	return watch(n, addresses, e.tls, protocol{method: "/etcdserverpb.Watch/Watch", first: first, read: readWatch}), nil
}

// readWatch returns the revision in a WatchResponse. Responses that confirm the creation of a watch are short and
// contain no events.
func readWatch(head []byte) (revision uint64, updates bool, err error) {
	number, kind, n := protowire.ConsumeTag(head)
	header, size := protowire.ConsumeBytes(head[max(n, 0):])
	if number != 1 || kind != protowire.BytesType || size < 0 {
		return 0, false, errors.New("a watch response doesn't begin with its header")
	}
	var h etcdserverpb.ResponseHeader
	if err := proto.Unmarshal(header, &h); err != nil {
		return 0, false, err
	}
	return uint64(h.GetRevision()), len(head) == headSize, nil
}
