package procs_test

import (
	"context"
	"net/http"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// lab is a `postern dev` process, represented as a cluster with one node.
type lab struct {
	*clusters.Cluster
	addresses local.Addresses
}

// startLab starts `postern dev` with free ports.
func startLab(t *testing.T) lab {
	t.Helper()
	cmd := exec.Command(binary, "dev", "--ports", "auto", "--dns-profile", "instant")
	var l lab
	clusters.Serve(t, cmd, &l.addresses)
	node := &processes.Process{ID: "n1", API: l.addresses.API}
	l.Cluster = &clusters.Cluster{Nodes: []*processes.Process{node}, Dir: l.addresses.Data}
	return l
}

// reset deletes everything.
func (l lab) reset(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+l.addresses.API+"/_postern/reset", nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return &tenant.Error{Status: resp.StatusCode}
	}
	return nil
}

// TestLabsSideBySide runs two clusters on one machine, each with an API in the same
// default VPC, and resets one of them.
func TestLabsSideBySide(t *testing.T) {
	labs := []lab{startLab(t), startLab(t)}
	apis := make([]*tenant.Tenant, len(labs))
	create := func(i int) {
		t.Helper()
		ctx := within(t, patience)
		began := time.Now()
		if err := labs[i].reset(ctx); err != nil {
			t.Fatal(err)
		}
		var err error
		if apis[i], err = tenant.New(ctx, labs[i].Cluster); err != nil {
			t.Fatal(err)
		}
		t.Logf("reset, endpoint, API and deployment: %v", time.Since(began))
		r, err := clusters.Run(ctx, binary, "wait", "--index", strconv.FormatUint(apis[i].Version, 10), "--api", "http://"+labs[i].addresses.API)
		if err != nil || r.Exit != 0 {
			t.Fatalf("wait --index = %+v, %v; want exit 0", r, err)
		}
	}
	check := func() {
		t.Helper()
		for i, api := range apis {
			if _, err := api.Call(within(t, patience), api.Client(&processes.Process{Port: labs[i].addresses.EdgePort})); err != nil {
				t.Errorf("lab %d: %v", i, err)
			}
			if address, err := api.Resolve(t.Context(), &processes.Process{DNS: labs[i].addresses.DNS}, api.Name); err != nil || address != api.ENI {
				t.Errorf("lab %d: %s resolves to %s, %v", i, api.Name, address, err)
			}
		}
	}
	create(0)
	create(1)
	check()
	create(0)
	check()
}
