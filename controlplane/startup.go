package controlplane

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/auth"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

// firstAccount is the account that a new cluster has. Requests that name no account
// belong to it.
const firstAccount = envelope.DefaultAccount

// createFirstAccount creates the first account of a new cluster and its root access key, and
// passes the key to Config.RootKey. If several nodes start together, one of them
// does it.
func (s *Server) createFirstAccount(ctx context.Context) error {
	if s.importsFirstKey() {
		s.importFirstKey(ctx)
		return nil
	}
	if s.cfg.Auth == AuthNone || s.cfg.RootKey == nil || len(s.cfg.Bootstrap) == 0 || s.cfg.NewRootKey {
		return nil
	}
	client := adminv1.NewAdminClient(s.rpc.Conn())
	// Use one invocation ID for all attempts. If a response is lost, only a retry of the same call can
	// still get the secret.
	ctx = metadata.AppendToOutgoingContext(ctx, envelope.Invocation, rand.Text())
	tried := false
	err := retry(ctx, func() error {
		v, err := s.newProposer().ReadView(ctx)
		if err != nil || identity.Operator(v) != "" && !tried {
			return err
		}
		tried = true
		made, err := client.CreateAccount(s.withClusterRole(ctx), &adminv1.CreateAccountRequest{Id: firstAccount})
		if status.Code(err) == codes.AlreadyExists {
			return nil
		}
		if err == nil {
			s.cfg.RootKey(firstAccount, made.GetAccessKeyId(), made.GetSecretAccessKey())
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("create the first account: %w", err)
	}
	return nil
}

func (s *Server) importsFirstKey() bool {
	return s.cfg.Auth != AuthNone && s.cfg.FirstKey.HasKeys() && !s.cfg.NewRootKey
}

// lacksFirstKey reports whether the node still waits for the account of Config.FirstKey.
func (s *Server) lacksFirstKey() bool {
	return s.importsFirstKey() && identity.Operator(s.node.StaleView()) == ""
}

// importFirstKey returns once the cluster has an account. Whichever node leads creates the account with its
// Config.FirstKey, so that no operation needs to accept a chosen secret.
func (s *Server) importFirstKey(ctx context.Context) {
	self := envelope.With(ctx, metadata.Pairs(envelope.Role, pki.Name(pki.RoleServer, s.cfg.ID)))
	key := s.cfg.FirstKey
	for s.lacksFirstKey() && sched.Sleep(ctx, 50*time.Millisecond) {
		if !s.node.IsLeader() {
			continue
		}
		err := iam.CreateFirstAccount(self, s.serviceConfig, firstAccount, key.AccessKeyID, key.SecretAccessKey)
		if err != nil && sched.Sleep(ctx, time.Second) {
			s.cfg.Logger.Warn("the first account can't be created; retrying", "node", s.cfg.ID, "error", err)
		}
	}
}

// replaceRootKeys replaces the access keys of the root user of the account that runs the
// cluster, and passes the new one to Config.RootKey. It is for operators who have
// no access key left.
func (s *Server) replaceRootKeys(ctx context.Context) error {
	if s.cfg.Auth == AuthNone || !s.cfg.NewRootKey {
		return nil
	}
	client := iamv1.NewIAMClient(s.rpc.Conn())
	err := retry(ctx, func() error {
		v, err := s.newProposer().ReadView(ctx)
		if err != nil {
			return err
		}
		account := cmp.Or(identity.Operator(v), firstAccount)
		made, err := replaceAccessKeys(metadata.AppendToOutgoingContext(s.withClusterRole(ctx), envelope.Account, account), client)
		if err == nil {
			s.cfg.RootKey(account, made.GetAccessKeyId(), made.GetSecretAccessKey())
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("create a new root key: %w", err)
	}
	return nil
}

func replaceAccessKeys(ctx context.Context, client iamv1.IAMClient) (*iamv1.AccessKey, error) {
	old, err := client.ListAccessKeys(ctx, &iamv1.ListAccessKeysRequest{})
	if err != nil {
		return nil, err
	}
	for _, k := range old.GetAccessKeyMetadata() {
		if _, err := client.DeleteAccessKey(ctx, &iamv1.DeleteAccessKeyRequest{AccessKeyId: k.AccessKeyId}); err != nil {
			return nil, err
		}
	}
	made, err := client.CreateAccessKey(ctx, &iamv1.CreateAccessKeyRequest{})
	return made.GetAccessKey(), err
}

// retry repeats a call until it succeeds or ctx is done. It returns an error only if that error is
// permanent.
func retry(ctx context.Context, call func() error) error {
	for {
		err := call()
		if err == nil || channel.Permanent(err) {
			return err
		}
		if !sched.Sleep(ctx, 50*time.Millisecond) {
			return nil
		}
	}
}

// withClusterRole returns a context for calling the services in this process as a member of the cluster, without an
// access key. The call is made in the name of the peer whose certificate is in ctx, or else in the name of
// this node.
func (s *Server) withClusterRole(ctx context.Context) context.Context {
	name := pki.Name(pki.RoleServer, s.cfg.ID)
	if role, id, ok := auth.RoleOf(ctx); ok {
		name = pki.Name(role, id)
	}
	return metadata.AppendToOutgoingContext(ctx, envelope.Role, name)
}
