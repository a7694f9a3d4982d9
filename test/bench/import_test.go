package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/bench/usage"
	"github.com/posternhq/postern/test/tenant"
)

// definition describes an API with many operations. Each has parameters, a body with a model of
// its own, two responses, and an integration with templates.
func definition(operations int) json.RawMessage {
	paths, schemas := map[string]any{}, map[string]any{}
	for n := range operations {
		model := fmt.Sprint("Order", n)
		schemas[model] = map[string]any{"type": "object", "required": []string{"id"}, "properties": map[string]any{
			"id": map[string]any{"type": "integer"}, "note": map[string]any{"type": "string", "maxLength": 80}, "next": map[string]any{"$ref": "#/components/schemas/Order0"},
		}}
		content := map[string]any{"application/json": map[string]any{"schema": map[string]any{"$ref": "#/components/schemas/" + model}}}
		paths[fmt.Sprintf("/orders%d/{id}", n/2)+strings.Repeat("/items", n%2)] = map[string]any{"post": map[string]any{
			"operationId": fmt.Sprint("operation", n),
			"parameters":  []any{map[string]any{"name": "page", "in": "query", "required": true, "schema": map[string]any{"type": "string"}}},
			"requestBody": map[string]any{"content": content},
			"responses":   map[string]any{"200": map[string]any{"description": "done", "content": content}, "404": map[string]any{"description": "none"}},
			"x-amazon-apigateway-integration": map[string]any{
				"type": "mock", "requestTemplates": map[string]string{"application/json": `{"statusCode": 200}`},
				"responses": map[string]any{"default": map[string]any{"statusCode": "200", "responseTemplates": map[string]string{"application/json": `{"id": "$context.requestId"}`}}},
			},
		}}
	}
	text, err := json.Marshal(map[string]any{
		"openapi": "3.0.1", "info": map[string]string{"title": "orders", "version": "1"}, "paths": paths, "components": map[string]any{"schemas": schemas},
	})
	if err != nil {
		panic(err)
	}
	return text
}

// phase is a step of a benchmark. Its CPU time, unlike its wall-clock time, hardly depends on other load on the
// machine.
type phase struct {
	times     []time.Duration
	processor time.Duration
}

// BenchmarkImport imports a definition of 500 operations and deploys it. It measures the import (target: 1 s), the
// deployment (no target), and the time from the deployment's acknowledgment until both edges serve it (target: 100 ms).
// A definition of 10 MB must be rejected immediately.
func BenchmarkImport(b *testing.B) {
	needsProc(b)
	c := cluster(b, 3, 2)
	leader, err := c.Leader(soon(b))
	if err != nil {
		b.Fatal(err)
	}
	conn, err := leader.Conn()
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	admin := adminv1.NewAdminClient(conn)
	var all []int
	for _, p := range c.All() {
		all = append(all, p.PID())
	}
	phases := map[string]*phase{}
	measure := func(name string, do func() error) {
		b.Helper()
		p := phases[name]
		if p == nil {
			p = &phase{}
			phases[name] = p
		}
		used, began := usage.Processor(all...), time.Now()
		if err := do(); err != nil {
			b.Fatalf("step %s failed: %v", name, err)
		}
		p.times = append(p.times, time.Since(began))
		p.processor += usage.Processor(all...) - used
	}
	text, huge := definition(500), json.RawMessage(`"`+strings.Repeat("x", 10<<20)+`"`)
	for b.Loop() {
		var made struct{ ID string }
		var version uint64
		measure("import", func() error {
			_, err := tenant.AWS(soon(b), http.DefaultClient, leader.API, "POST", "/restapis?mode=import&failonwarnings=true", text, &made)
			return err
		})
		measure("deployment", func() (err error) {
			version, err = tenant.AWS(soon(b), http.DefaultClient, leader.API, "POST", "/restapis/"+made.ID+"/deployments", map[string]any{"stageName": "test"}, nil)
			return err
		})
		measure("edges", func() error { return atEdges(soon(b), admin, version) })
		measure("refusal", func() error {
			_, err := tenant.AWS(soon(b), http.DefaultClient, leader.API, "POST", "/restapis?mode=import", huge, nil)
			if refusal, ok := errors.AsType[*tenant.Error](err); !ok || refusal.Status != http.StatusRequestEntityTooLarge || !strings.Contains(refusal.Body, "6 MB") {
				return fmt.Errorf("a definition of 10 MB is not refused with the limit: %w", err)
			}
			return nil
		})
	}
	b.ReportMetric(0, "ns/op")
	for name, p := range phases {
		b.ReportMetric(ms(percentile(p.times, 0.5)), "ms-"+name+"-p50")
		b.ReportMetric(ms(p.processor)/float64(len(p.times)), "ms-"+name+"-cpu")
	}
}

// atEdges waits until all edges serve a version.
func atEdges(ctx context.Context, admin adminv1.AdminClient, version uint64) error {
	stream, err := admin.Wait(ctx, &adminv1.WaitRequest{Index: version, Kinds: []string{"edges"}})
	if err != nil {
		return err
	}
	for {
		m, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case m.GetDone() && !m.GetReached():
			return fmt.Errorf("version %d was not reached", version)
		}
	}
}
