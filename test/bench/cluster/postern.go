package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/pki"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// postern is a cluster of three control-plane nodes.
type postern struct {
	who string
	c   *clusters.Cluster
	// conns contains one connection to each node.
	conns []*grpc.ClientConn
	apis  []string

	// deployed counts the APIs that have a deployment, and changes counts the changes of their policies.
	deployed, changes int

	ca *pki.CA
	// identities maps the ID of an edge to its *pki.Identity.
	identities sync.Map
}

func startPostern(ctx context.Context, l *lab, who, binary string) (_ *postern, err error) {
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: filepath.Join(l.data(), who), Nodes: 3, ShortHeartbeat: true})
	if err != nil {
		return nil, err
	}
	p := &postern{who: who, c: c}
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := clusters.StartAll(ctx, c.Nodes...); err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	if p.ca, err = pki.LoadOrCreateCA(c.Dir); err != nil {
		return nil, err
	}
	for _, node := range c.Nodes {
		conn, err := node.Conn()
		if err != nil {
			return nil, err
		}
		p.conns = append(p.conns, conn)
	}
	return p, nil
}

func (p *postern) name() string { return p.who }

func (p *postern) pids() (all []int) {
	for _, node := range p.c.Nodes {
		all = append(all, node.PID())
	}
	return all
}

func (p *postern) close() {
	for _, conn := range p.conns {
		_ = conn.Close()
	}
	_ = p.c.Close()
}

// create creates APIs until there are n.
func (p *postern) create(ctx context.Context, n int) error {
	before := len(p.apis)
	if n <= before {
		return nil
	}
	p.apis = append(p.apis, make([]string, n-before)...)
	return inParallel(n-before, func(i int) error {
		i += before
		made, err := apigatewayv1.NewApiGatewayClient(p.conns[i%len(p.conns)]).CreateRestApi(
			ctx,
			&apigatewayv1.CreateRestApiRequest{Name: new(fmt.Sprint("api ", i))},
		)
		p.apis[i] = made.GetId()
		return err
	}, func() {})
}

// writers returns clients that each change the description of one API. The clients are spread over the nodes.
func (p *postern) writers(ctx context.Context, front string, clients int) (writes []func(context.Context) error, close func(), err error) {
	if err := p.create(ctx, clients); err != nil {
		return nil, nil, err
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	for i := range clients {
		version, api := 0, p.apis[i]
		gateway, address := apigatewayv1.NewApiGatewayClient(p.conns[i%len(p.conns)]), p.c.Nodes[i%len(p.conns)].API
		writes = append(writes, func(ctx context.Context) (err error) {
			version++
			value := fmt.Sprint("version ", version)
			if front == "aws" {
				_, err = tenant.AWS(ctx, client, address, http.MethodPatch, "/restapis/"+api, map[string]any{
					"patchOperations": []any{map[string]string{"op": "replace", "path": "/description", "value": value}},
				}, nil)
				return err
			}
			return describe(ctx, gateway, api, value)
		})
	}
	return writes, client.CloseIdleConnections, nil
}

func (p *postern) leader(ctx context.Context) (int, error) {
	node, err := p.c.Leader(ctx)
	return slices.Index(p.c.Nodes, node), err
}

func (p *postern) write(ctx context.Context, through int) error {
	if err := p.create(ctx, 1); err != nil {
		return err
	}
	return describe(ctx, apigatewayv1.NewApiGatewayClient(p.conns[through]), p.apis[0], time.Now().String())
}

func describe(ctx context.Context, client apigatewayv1.ApiGatewayClient, api, text string) error {
	_, err := client.UpdateRestApi(ctx, &apigatewayv1.UpdateRestApiRequest{RestApiId: api, PatchOperations: []*awsv1.PatchOperation{
		{Op: new("replace"), Path: new("/description"), Value: new(text)},
	}})
	return err
}

func (p *postern) kill(node int) error { return p.c.Nodes[node].Kill() }

func (p *postern) start(ctx context.Context, node int) error {
	if err := clusters.StartAll(ctx, p.c.Nodes[node]); err != nil {
		return err
	}
	p.conns[node].ResetConnectBackoff()
	return nil
}

func (p *postern) syncs(ctx context.Context) (sum float64, err error) {
	for _, node := range p.c.Nodes {
		all, err := metrics(ctx, node.Admin)
		if err != nil {
			return 0, err
		}
		sum += all["postern_cluster_log_syncs_total"]
	}
	return sum, nil
}

func (p *postern) term(ctx context.Context) (newest float64, err error) {
	for _, node := range p.c.Nodes {
		all, err := metrics(ctx, node.Admin)
		if err != nil {
			return 0, err
		}
		newest = max(newest, all["postern_cluster_term_number"])
	}
	return newest, nil
}
