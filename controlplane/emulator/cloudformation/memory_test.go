package cloudformation_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync"
	"testing"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation"
	"github.com/posternhq/postern/controlplane/emulator/lambda"
	"github.com/posternhq/postern/controlplane/emulator/logs"
	"github.com/posternhq/postern/controlplane/emulator/s3"
	"github.com/posternhq/postern/controlplane/emulator/ssm"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/controlplane/service/route53"
	"github.com/posternhq/postern/controlplane/service/stored"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	logsv1 "github.com/posternhq/postern/proto/postern/logs/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// memoryNode is the engine with the real services on a store in memory. It has no sockets, disks or consensus, so it
// runs in a synctest bubble, where the engine's pauses take no time.
type memoryNode struct {
	stacks
	store   *lossyStore
	objects *memoryObjects
}

// startInMemory starts a node and deploys once, which creates the default resources of the account.
func startInMemory(t *testing.T) memoryNode {
	t.Helper()
	return startEngine(t, false)
}

// startEngine is like startInMemory, and sets Config.Continues.
func startEngine(t *testing.T, continues bool) memoryNode {
	t.Helper()
	store := &lossyStore{Cluster: servicetest.NewCluster()}
	objects := &memoryObjects{}
	cfg := service.Config{Cluster: store, Keyring: servicetest.Keyring(t)}.WithDefaults()
	url := func() string { return "http://postern.test" }
	server := rpc.New(rpc.Config{Validate: constraint.Validate})
	engine := cloudformation.New(cloudformation.Config{
		Config: cfg,
		Conn:   server.Conn(),
		URL:    url,
		Object: objects.Read,
		APIs:   apigateway.NewCheckpoints(cfg),

		Continues: continues,
	})
	cfnv1.RegisterCloudFormationServer(server, engine)
	apigatewayv1.RegisterApiGatewayServer(server, apigateway.New(cfg))
	ec2v1.RegisterEC2Server(server, ec2.New(cfg))
	iamv1.RegisterIAMServer(server, iam.New(cfg))
	lambdav1.RegisterLambdaServer(server, lambda.New(lambda.Config{Config: cfg, Code: objects, URL: url}))
	logsv1.RegisterLogsServer(stored.Registrar(server, cfg), logs.New(cfg, &logs.Replica{}))
	route53v1.RegisterRoute53Server(server, route53.New(cfg, route53.WithInterfaces(ec2.ManagedInterfaces)))
	s3v1.RegisterS3Server(server, s3.New(cfg))
	ssmv1.RegisterSSMServer(server, ssm.New(cfg))

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := engine.Run(t.Context(), func() bool { return true }); err != nil {
			t.Error(err)
		}
	})
	client := stacks{T: t, conn: server.Conn(), store: store, CloudFormationClient: cfnv1.NewCloudFormationClient(server.Conn())}
	client.deploy("first", "Resources:"+aVPC+aFunction+anAPI, "CREATE_COMPLETE")
	client.delete("first", "DELETE_COMPLETE")
	return memoryNode{client, store, objects}
}

// lossyStore is a store that can fail one write, as happens when the leader changes.
type lossyStore struct {
	*servicetest.Cluster

	mu        sync.Mutex
	countdown int  // The write that takes this to zero fails.
	commits   bool // The failing write is committed, and only its acknowledgement is lost.
}

// failWrite makes the nth write of an operation fail, counting from 1.
func (s *lossyStore) failWrite(n int, commits bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.countdown = n
	s.commits = commits
}

// disarm cancels failWrite, and reports whether the write has failed.
func (s *lossyStore) disarm() (fired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fired = s.countdown <= 0
	s.countdown = 0
	return fired
}

// operating reports whether any stack has an operation. All writes then come from the engine, and not from the test.
func (s *lossyStore) operating() bool {
	for r := range s.StaleView().All(statev1.Type_TYPE_STACK) {
		if r.GetStack().GetOperation() != nil {
			return true
		}
	}
	return false
}

func (s *lossyStore) Propose(ctx context.Context, txn *statev1.Txn) (state.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.operating() {
		return s.Cluster.Propose(ctx, txn)
	}
	s.countdown--
	if s.countdown != 0 {
		return s.Cluster.Propose(ctx, txn)
	}
	if s.commits {
		if _, err := s.Cluster.Propose(ctx, txn); err != nil {
			return state.Result{}, err
		}
	}
	return state.Result{}, rpc.ErrUnknownOutcome
}

// memoryObjects holds function code by hash and templates by key.
type memoryObjects struct{ content sync.Map }

// putTemplate stores a template and returns its URL.
func (m *memoryObjects) putTemplate(key, template string) string {
	m.content.Store(key, []byte(template))
	return "https://templates.s3.amazonaws.com/" + key
}

func (m *memoryObjects) Keep(_ context.Context, archive []byte) ([]byte, error) {
	sum := sha256.Sum256(archive)
	m.content.Store(string(sum[:]), archive)
	return sum[:], nil
}

func (m *memoryObjects) Kept(ctx context.Context, sum []byte) ([]byte, error) {
	return m.Read(ctx, "", string(sum), "", 0)
}

func (m *memoryObjects) Read(_ context.Context, _, key, _ string, _ int64) ([]byte, error) {
	content, ok := m.content.Load(key)
	if !ok {
		return nil, errors.New("no such object")
	}
	return content.([]byte), nil
}
