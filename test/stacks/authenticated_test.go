package stacks

import (
	"context"
	"errors"
	"os/exec"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/test/clusters"
)

// onEachCluster runs a test on `postern dev`, and as an IAM user on three nodes that verify signatures.
func onEachCluster(t *testing.T, test func(t *testing.T, l *lab)) {
	t.Run("dev", func(t *testing.T) { test(t, start(t)) })
	t.Run("authenticated", func(t *testing.T) { test(t, startAuthenticated(t)) })
}

// startAuthenticated starts three nodes that verify signatures, an edge, a DNS server and a runner of
// functions. Tools call a follower as a user with all permissions.
func startAuthenticated(t *testing.T) *lab {
	t.Helper()
	binary := build(t)
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, Edges: 1, Auth: "sigv4"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := clusters.StartAll(t.Context(), c.All()...); err != nil {
		t.Fatal(err)
	}
	id, secret := c.RootKey(t)
	url := "http://" + c.Nodes[1].API
	users := iam.New(iam.Options{
		Region:       "us-west-2",
		BaseEndpoint: &url,
		Credentials:  credentials.NewStaticCredentialsProvider(id, secret, ""),
	})
	l := newLab(t, binary, url)
	l.env = append(l.env, createUser(t, users, "developer", "*", "*")...)
	l.pipeline = createUser(t, users, "pipeline", "sts:AssumeRole", "arn:aws:iam::*:role/cdk-*")
	l.serveFunctions()
	return l
}

// createUser creates a user with one permission, and returns the environment with the user's access key.
func createUser(t *testing.T, client *iam.Client, name, action, resource string) []string {
	t.Helper()
	_, userErr := client.CreateUser(t.Context(), &iam.CreateUserInput{UserName: &name})
	document := `{"Statement": {"Effect": "Allow", "Action": "` + action + `", "Resource": "` + resource + `"}}`
	_, policyErr := client.PutUserPolicy(t.Context(), &iam.PutUserPolicyInput{UserName: &name, PolicyName: &name, PolicyDocument: &document})
	key, keyErr := client.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: &name})
	if err := errors.Join(userErr, policyErr, keyErr); err != nil {
		t.Fatal(err)
	}
	return []string{
		"AWS_ACCESS_KEY_ID=" + aws.ToString(key.AccessKey.AccessKeyId),
		"AWS_SECRET_ACCESS_KEY=" + aws.ToString(key.AccessKey.SecretAccessKey),
	}
}

// serveFunctions runs the deployed functions until the test ends. `postern server` runs none itself.
func (l *lab) serveFunctions() {
	l.Helper()
	serve := exec.CommandContext(context.WithoutCancel(l.Context()), l.binary, "function", "serve")
	serve.Env = append([]string{nodePath(l)}, l.env...)
	clusters.Serve(l, serve, nil)
}
