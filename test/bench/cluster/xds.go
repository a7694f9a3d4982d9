package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	"github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	"github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	"github.com/envoyproxy/go-control-plane/pkg/server/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// xdsCache is the content of a control plane on go-control-plane: a linear cache behind
// delta xDS.
type xdsCache struct {
	// ctx is the server's context.
	ctx     context.Context
	cache   *cache.LinearCache
	version int
	made    int
}

func newXDSCache(ctx context.Context) *xdsCache {
	return &xdsCache{ctx: ctx, cache: cache.NewLinearCache(resource.ClusterType)}
}

func (c *xdsCache) register(s *grpc.Server) {
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s, server.NewServer(c.ctx, c.cache, nil))
}

func (c *xdsCache) resource(i int) (string, types.Resource) {
	return key(i), &clusterv3.Cluster{Name: key(i), AltStatName: body(c.version)}
}

// set implements content. /fill adds resources until there are n, and /change changes resource number n.
func (c *xdsCache) set(what string, n int, _ []byte) (uint64, error) {
	var err error
	if what == "/fill" {
		more := map[string]types.Resource{}
		for ; c.made < n; c.made++ {
			name, value := c.resource(c.made)
			more[name] = value
		}
		err = c.cache.UpdateResources(more, nil)
		c.version++
	} else {
		c.version++
		err = c.cache.UpdateResource(c.resource(n))
	}
	return uint64(c.version), err
}

// xds is the go-control-plane server as a source of configuration.
type xds struct{ *served }

func (x xds) name() string { return "go-control-plane" }

func (x xds) fill(ctx context.Context, n int) error {
	_, err := x.post(ctx, "/fill", n, nil)
	x.filled = max(x.filled, n)
	return err
}

func (x xds) next(context.Context) (change func(context.Context) (uint64, error), err error) {
	return func(ctx context.Context) (uint64, error) {
		return x.post(ctx, "/change", rand.IntN(x.filled), nil)
	}, nil
}

func (x xds) join(_ string, n int) (edges, error) {
	first, err := proto.Marshal(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: resource.ClusterType, ResourceNamesSubscribe: []string{"*"}})
	if err != nil {
		return nil, err
	}
	return watch(n, []string{x.address}, x.tls, protocol{
		method: "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources", first: first, read: readXDS,
		answer: func(n int) ([]byte, error) {
			// The server uses the count of its responses as the nonce.
			return proto.Marshal(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: resource.ClusterType, ResponseNonce: strconv.Itoa(n)})
		},
	}), nil
}

// readXDS returns the version of the cache in a DeltaDiscoveryResponse. It is the first
// field, and the resources follow.
func readXDS(head []byte) (version uint64, updates bool, err error) {
	number, kind, n := protowire.ConsumeTag(head)
	text, size := protowire.ConsumeString(head[max(n, 0):])
	if number != 1 || kind != protowire.BytesType || size < 0 {
		return 0, false, errors.New("a discovery response doesn't begin with its version")
	}
	if version, err = strconv.ParseUint(text, 10, 64); err != nil {
		err = fmt.Errorf("version of a discovery response: %w", err)
	}
	return version, len(head) == headSize, err
}
