package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/aws/clientenv"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

// ProgramEnvironment returns the environment for the programs that a command starts. The caller must close it.
func (f *Client) ProgramEnvironment(ctx context.Context) (*clientenv.Environment, error) {
	if len(f.API) == 0 {
		return nil, Usagef("--api: must not be empty")
	}
	return clientenv.New(os.Environ(), clientenv.Cluster{
		URLs:   f.API,
		CAFile: f.CAFile,
		Knows:  func(key aws.Credentials) (bool, error) { return f.knows(ctx, key) },
		ProcessKey: func() aws.Credentials {
			// After an error, the program gets a made-up key.
			caller, _ := f.signatures()
			key, _ := caller.key(ctx)
			return key
		},
	})
}

var madeUpKey = aws.Credentials{AccessKeyID: clientenv.PlaceholderKey, SecretAccessKey: clientenv.PlaceholderKey}

// needsKey reports whether the cluster refuses a made-up key. If the cluster does not respond, the command's own call reports that.
func (f *Client) needsKey(ctx context.Context) bool {
	owner, err := f.ownerOf(metadata.AppendToOutgoingContext(ctx, envelope.Consistency, "stale"), madeUpKey)
	return err == nil && owner == ""
}

// knows reports whether the cluster treats an access key differently from a made-up one. A cluster without authentication accepts both.
func (f *Client) knows(ctx context.Context, key aws.Credentials) (bool, error) {
	// Programs must also start while the cluster has no leader.
	ctx = metadata.AppendToOutgoingContext(ctx, envelope.Consistency, "stale")
	owner, err := f.ownerOf(ctx, key)
	if err != nil || owner == "" {
		return false, err
	}
	stranger, err := f.ownerOf(ctx, madeUpKey)
	return err == nil && owner != stranger, err
}

// ownerOf returns the ARN of the identity for which the cluster takes an access key, or "" if the cluster refuses the key.
func (f *Client) ownerOf(ctx context.Context, key aws.Credentials) (string, error) {
	conn, err := f.dialAs(signatures{keys: staticKeys(key)})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	identity, err := stsv1.NewSTSClient(conn).GetCallerIdentity(ctx, &stsv1.GetCallerIdentityRequest{})
	switch status.Code(err) {
	case codes.OK:
		return identity.GetArn(), nil
	case codes.Unauthenticated, codes.PermissionDenied:
		return "", nil
	}
	return "", fmt.Errorf("ask whether the cluster knows your access key: %w", err)
}
