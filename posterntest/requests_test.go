package posterntest_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/requestfeed"
	"github.com/posternhq/postern/posterntest"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	"github.com/posternhq/postern/test/poll"
)

// shop is an API whose backend counts its requests.
type shop struct {
	*posterntest.Cluster
	url, backend string
	served       atomic.Int64
}

func newShop(t *testing.T, edges int) *shop {
	s := &shop{Cluster: posterntest.Options{Edges: edges}.Start(t)}
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { s.served.Add(1) }))
	t.Cleanup(backend.Close)
	s.backend = backend.Listener.Addr().String()
	s.url = deploy(t, s.Cluster, backend.URL)
	return s
}

func (s *shop) hits(t *testing.T, fault string) int {
	t.Helper()
	hits, err := s.FaultHits(t.Context(), fault)
	must(t, err)
	return hits
}

func (s *shop) checkStatuses(t *testing.T, fault string, want ...int) {
	t.Helper()
	before := s.served.Load()
	must(t, s.AddFault(t.Context(), fault))
	var got []int
	failed := 0
	for _, wanted := range want {
		status, _ := get(s.Cluster, s.url)
		got = append(got, status)
		if wanted != http.StatusOK {
			failed++
		}
		if hits := s.hits(t, fault); hits != failed {
			t.Errorf("%s: %d hits after the statuses %v", fault, hits, got)
		}
	}
	if served := int(s.served.Load() - before); !slices.Equal(got, want) || served != len(want)-failed {
		t.Errorf("%s: got %v, and the backend saw %d requests, want %v", fault, got, served, want)
	}
	must(t, s.ClearFaults(t.Context()))
}

func TestFirstRequestsOfAllEdges(t *testing.T) {
	s := newShop(t, 2)
	// A fault that is added again starts afresh.
	for _, target := range []string{"shop", "shop", "shop/test", "all"} {
		s.checkStatuses(t, "api "+target+" status 503 first 2", 503, 503, 200, 200, 200, 200)
	}
	for target, want := range map[string]string{"shoq": "no API with the id or the name", "shop/prod": "It has test"} {
		if err := s.AddFault(t.Context(), "api "+target+" down"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", target, err, want)
		}
	}
}

func TestBackendStatus(t *testing.T) {
	s := newShop(t, 1)
	s.checkStatuses(t, "backend "+s.backend+" status 429 first 2", 429, 429, 200)
	s.checkStatuses(t, "backend "+s.backend+" status 500", 500, 500)
	s.url = deploy(t, s.Cluster, "http://"+strings.Replace(s.backend, "127.0.0.1", "localhost", 1))
	s.checkStatuses(t, "backend "+s.backend+" status 503 first 1", 503, 200)
	s.checkStatuses(t, "backend "+s.backend+" refuse first 2", 504, 504, 200)
}

func TestResetEndsBackendFaults(t *testing.T) {
	cluster := posterntest.Start(t)
	const fault = "backend 127.0.0.1:9 refuse"
	must(t, cluster.AddFault(t.Context(), fault))
	response, err := http.Post(cluster.URL+"/_postern/reset", "", nil)
	must(t, err)
	must(t, response.Body.Close())
	if _, err := cluster.FaultHits(t.Context(), fault); err == nil || !strings.Contains(err.Error(), "not active") {
		t.Errorf("after a reset with the status %d, FaultHits returns the error %v", response.StatusCode, err)
	}
}

// A client gives up once its request has met the fault, and then repeats the request.
func TestEffectOfAnAbandonedRequest(t *testing.T) {
	for text, runs := range map[string]int64{
		"api shop slow 1h first 1":        2,
		"api shop down first 1":           1,
		"backend BACKEND slow 1h first 1": 2,
		"backend BACKEND down first 1":    1,
	} {
		// Each fault has its own backend, because clearing a fault can deliver a request that the fault has held.
		s := newShop(t, 1)
		fault := strings.Replace(text, "BACKEND", s.backend, 1)
		must(t, s.AddFault(t.Context(), fault))
		ctx, giveUp := context.WithCancel(t.Context())
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
		must(t, err)
		ended := make(chan error)
		go func() {
			response, err := s.Client("internet").Do(request)
			if err == nil {
				err = response.Body.Close()
			}
			ended <- err
		}()
		poll.Until(t, "the request has met "+fault, func() bool { return s.hits(t, fault) == 1 && s.served.Load() == runs-1 })
		giveUp()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("%s: the first request ended with %v", fault, err)
		}
		status, _ := get(s.Cluster, s.url)
		if served := s.served.Load(); status != http.StatusOK || served != runs || s.hits(t, fault) != 1 {
			t.Errorf("%s: the retry got %d, and the backend saw %d requests, want %d", fault, status, served, runs)
		}
		must(t, s.ClearFaults(t.Context()))
	}
}

func TestUnknownHitsAreAnError(t *testing.T) {
	s := newShop(t, 2)
	const counted, uncounted = "api shop status 503", "region us-west-2 down"
	must(t, s.AddFault(t.Context(), counted))
	must(t, s.AddFault(t.Context(), uncounted))
	for _, fault := range []string{uncounted, "api shop down"} {
		if hits, err := s.FaultHits(t.Context(), fault); err == nil {
			t.Errorf("%s: got %d hits, want an error", fault, hits)
		}
	}
	must(t, s.StopEdge(t.Context(), "edge1"))
	if hits, err := s.FaultHits(t.Context(), counted); err == nil {
		t.Errorf("got %d hits without those of a stopped edge, want an error", hits)
	}
}

// The built-in load of an experiment leaves an API named shop in the cluster.
func TestNameMeansTheUsersAPI(t *testing.T) {
	s := newShop(t, 1)
	response, err := http.Post(s.URL+"/restapis", "", strings.NewReader(`{"name": "shop", "tags": {"`+requestfeed.LoadTag+`": "true"}}`))
	must(t, err)
	must(t, response.Body.Close())
	if response.StatusCode != http.StatusCreated {
		t.Fatalf("creating the load's API: %s", response.Status)
	}
	s.checkStatuses(t, "api shop status 503 first 1", 503, 200)
}

func TestPrivateAPIsOutnumberTheVPCs(t *testing.T) {
	cluster := posterntest.Start(t)
	const definition = `{"openapi": "3.0.1", "info": {"title": "a"}, "paths": {"/": {"get": {"x-amazon-apigateway-integration": {"type": "mock"}}}}}`
	var workers sync.WaitGroup
	for range 30 {
		workers.Go(func() {
			for range 10 {
				t.Run("test", func(t *testing.T) { cluster.DeployPrivate(t, definition) })
			}
		})
	}
	workers.Wait()
}

func TestSelectorOfADeletedRouteThatIsStillDeployed(t *testing.T) {
	c := posterntest.Start(t)
	api := c.Deploy(t, `{"openapi": "3.0.1", "info": {"title": "shop"}, "paths": {"/": {"get": {
		"x-amazon-apigateway-integration": {"type": "mock"}}}}}`)
	conn, err := grpc.NewClient("passthrough:///"+c.Addresses.API, grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	defer conn.Close()
	_, err = apigatewayv1.NewApiGatewayClient(conn).PutRestApi(
		metadata.AppendToOutgoingContext(t.Context(), envelope.Account, api.Account),
		&apigatewayv1.PutRestApiRequest{RestApiId: api.ID, Mode: new("overwrite"), Body: []byte(`{"openapi": "3.0.1",
			"info": {"title": "shop"}, "paths": {"/": {"post": {"x-amazon-apigateway-integration": {"type": "mock"}}}}}`)})
	must(t, err)
	for method, exists := range map[string]bool{"GET": true, "POST": true, "PUT": false} {
		if err := c.AddFault(t.Context(), "api "+api.ID+" "+method+" / status 503"); (err == nil) != exists {
			t.Errorf("%s: got the error %v", method, err)
		}
	}
}
