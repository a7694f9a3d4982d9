package controlplane

import (
	"context"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/internal/channel"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// BenchmarkWrite reports the allocations of a durable write, summed over three nodes and the gRPC client. As in
// make bench-cluster, 64 clients are spread over the nodes, and the table of stored responses is full. With -short,
// the table starts empty.
//
// The figures are medians over rounds of 1,000 writes. A mean would include periodic work, such as hashing the state,
// whose share depends on the machine's speed. Use -benchtime 20x for 20 rounds.
func BenchmarkWrite(b *testing.B) {
	const (
		clients         = 64
		writesPerRound  = 1000
		storedResponses = 50_000
	)
	var gateways []apigatewayv1.ApiGatewayClient
	for _, node := range startTrio(b, nil).nodes {
		conn, err := channel.ToCluster(node.cfg.API.Addr().String(), insecure.NewCredentials())
		if err != nil {
			b.Fatal(err)
		}
		defer conn.Close()
		gateways = append(gateways, apigatewayv1.NewApiGatewayClient(conn))
	}
	ctx, cancel := context.WithTimeout(b.Context(), time.Hour)
	defer cancel()
	var apis []string
	for range clients {
		api, err := gateways[0].CreateRestApi(ctx, &apigatewayv1.CreateRestApiRequest{Name: new("api")})
		if err != nil {
			b.Fatal(err)
		}
		apis = append(apis, api.GetId())
	}
	var serial atomic.Int64
	write := func(count int) {
		last := serial.Load() + int64(count)
		var writers sync.WaitGroup
		for i, api := range apis {
			writers.Go(func() {
				patch := &awsv1.PatchOperation{Op: new("replace"), Path: new("/description")}
				req := &apigatewayv1.UpdateRestApiRequest{RestApiId: api, PatchOperations: []*awsv1.PatchOperation{patch}}
				for n := serial.Add(1); n <= last; n = serial.Add(1) {
					patch.Value = new(strconv.FormatInt(n, 10))
					if _, err := gateways[i%len(gateways)].UpdateRestApi(ctx, req); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		writers.Wait()
	}
	if !testing.Short() {
		write(storedResponses)
	}
	var objects, bytes []uint64
	for b.Loop() {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		write(writesPerRound)
		runtime.ReadMemStats(&after)
		objects = append(objects, after.Mallocs-before.Mallocs)
		bytes = append(bytes, after.TotalAlloc-before.TotalAlloc)
	}
	for unit, rounds := range map[string][]uint64{"allocs/write": objects, "B/write": bytes} {
		slices.Sort(rounds)
		b.ReportMetric(float64(rounds[len(rounds)/2])/writesPerRound, unit)
	}
}
