package project

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/arn"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/freeport"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// startServer starts a replica in each subnet, and waits until the target group uses all of them.
func (s *start) startServer(ctx context.Context, system *System, server server) error {
	base := Replica{Server: server.name, Run: server.run, Dir: server.dir, Port: server.port, SecurityGroups: server.securityGroups}
	if server.targetGroup != "" {
		group, err := system.resources.one(label.TargetGroup, server.targetGroup)
		if err != nil {
			return err
		}
		base.TargetGroup = group.GetArn()
	}
	var all []processes.Replica
	for i := range max(len(server.subnets), 1) {
		replica := base
		err := replica.place(system, server.subnets[i:])
		if err != nil {
			return err
		}
		process, err := s.processOf(system, replica, fmt.Sprintf("%s-%d", server.name, i+1))
		if err != nil {
			return err
		}
		all = append(all, process)
	}
	awaited := "the server " + server.name + " to listen"
	if server.port != 0 {
		awaited += " on the port in its variable PORT"
	}
	stop := s.announceIfSlow(awaited)
	err := s.StartReplicas(ctx, all)
	stop()
	if err != nil || base.TargetGroup == "" {
		return err
	}
	return s.awaitHealthy(ctx, server, base.TargetGroup)
}

// place puts a replica into the first of the subnets, or else into the program's VPC. A subnet of that VPC takes precedence
// over others with the same name.
func (r *Replica) place(system *System, subnets []string) error {
	from, err := system.From()
	var vpc string
	for _, found := range system.resources.named(label.VPC, from) {
		vpc = found.GetId()
	}
	if len(subnets) == 0 {
		if r.VPC = cmp.Or(vpc, from); err == nil && vpc == "" && from != "default" {
			// The program runs at an instance or outside all VPCs.
			r.VPC, err = (&System{resources: system.resources}).From()
		}
		return err
	}
	subnet, err := system.resources.where(func(r *adminv1.Label) bool { return r.GetVpc() == vpc }).one(label.Subnet, subnets[0])
	if err != nil {
		subnet, err = system.resources.one(label.Subnet, subnets[0])
	}
	r.VPC = subnet.GetVpc()
	r.Subnet = subnet.GetId()
	return err
}

func (s *start) processOf(system *System, replica Replica, name string) (process processes.Replica, err error) {
	own := filepath.Join(s.Dir, name)
	replica.RecordFile = filepath.Join(own, "record.json")
	// A killed process leaves its temporary files, so they belong to the cluster.
	temporary := filepath.Join(own, "tmp")
	if err := os.MkdirAll(temporary, 0o700); err != nil {
		return process, err
	}
	environment := append(system.WithURLs(s.Environment), "TMPDIR="+temporary)
	if replica.Port != 0 {
		if replica.LocalPort, err = freeport.Find(); err != nil {
			return process, err
		}
		environment = append(environment, fmt.Sprint("PORT=", replica.LocalPort))
	}
	described, err := json.Marshal(replica)
	arguments := append(slices.Clone(s.ReplicaCommand), string(described))
	return processes.Replica{Name: name, Server: replica.Server, Arguments: arguments, Environment: environment}, err
}

// unhealthyTimeout is how long a target may fail its health checks while the system starts.
const unhealthyTimeout = 30 * time.Second

func (s *start) awaitHealthy(ctx context.Context, server server, group string) error {
	began := time.Now()
	request := &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: &group}
	return s.await(ctx, "the health checks of "+server.targetGroup, func() (bool, error) {
		// A target can fail its first checks before its program listens.
		if _, err := s.admin.RecoverTargets(ctx, &adminv1.RecoverTargetsRequest{}); err != nil {
			return false, err
		}
		described, err := elbv2v1.NewLoadBalancingClient(s.Conn).DescribeTargetHealth(inAccountOf(ctx, group), request)
		for _, target := range described.GetTargetHealthDescriptions() {
			switch health := target.GetTargetHealth(); {
			case health.GetState() == "unhealthy" && time.Since(began) > unhealthyTimeout:
				return false, fmt.Errorf("the target %s of %s is unhealthy: %s; check the server's port and security groups, "+
					"and the health check's path", target.GetTarget().GetId(), server.targetGroup, health.GetDescription())
			case health.GetState() == "initial", health.GetState() == "unhealthy":
				return false, nil
			}
		}
		return true, err
	})
}

// inAccountOf makes the calls with the returned context act in the account and the region of a resource.
func inAccountOf(ctx context.Context, resource string) context.Context {
	// The cluster has supplied the ARN.
	parsed, _ := arn.Parse(resource)
	return inAccount(ctx, parsed.AccountID, parsed.Region)
}
