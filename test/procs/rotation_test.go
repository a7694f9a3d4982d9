package procs_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// TestSealingKeyRotation follows the steps in docs/reference/security.md. At every moment, each
// node creates access keys that all others accept.
func TestSealingKeyRotation(t *testing.T) {
	bash := optional.Tool(t, "bash")
	optional.Tool(t, "openssl")
	page, err := os.ReadFile("../../docs/reference/security.md")
	if err != nil {
		t.Fatal(err)
	}
	step := regexp.MustCompile("(?s)```sh rotate\n(.*?)```").FindSubmatch(page)
	if step == nil {
		t.Fatal("the page has no block marked `sh rotate`")
	}
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, Auth: "sigv4"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			showLogs(t, c)
		}
	})
	if err := clusters.StartAll(within(t, patience), c.Nodes...); err != nil {
		t.Fatal(err)
	}
	root := firstKey(t, c)
	made := 0
	check := func() {
		t.Helper()
		ctx := within(t, patience)
		for _, maker := range c.Nodes {
			made++
			k, err := newUser(ctx, root, maker, fmt.Sprintf("user%d", made))
			if err != nil {
				t.Fatalf("create an access key at %s: %v", maker.ID, err)
			}
			for _, node := range c.Nodes {
				if r := k.as(t, node, "status"); !strings.Contains(r.Stderr, "not authorized to perform") {
					t.Errorf("%s, with a key made at %s: %+v", node.ID, maker.ID, r)
				}
			}
		}
	}
	restart := func() {
		t.Helper()
		for _, node := range c.Nodes {
			if _, err := node.Stop(within(t, patience)); err != nil {
				t.Fatal(err)
			}
			if err := clusters.StartAll(within(t, patience), node); err != nil {
				t.Fatal(err)
			}
			check()
		}
	}
	add := exec.CommandContext(within(t, patience), bash, "-e", "-c", string(step[1]))
	add.Dir = filepath.Dir(c.Dir)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("the command failed: %v\n%s", err, out)
	}
	restart()

	file := filepath.Join(c.Dir, "pki", "sealing.key")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	keys := regexp.MustCompile(`(?s)-----BEGIN.*?-----END[^\n]*\n`).FindAllString(string(text), -1)
	if len(keys) != 2 {
		t.Fatalf("the file has %d keys", len(keys))
	}
	slices.Reverse(keys)
	if err := os.WriteFile(file, []byte(strings.Join(keys, "")), 0o600); err != nil {
		t.Fatal(err)
	}
	restart()
}

// newUser creates a user without permissions, and an access key.
func newUser(ctx context.Context, by accessKey, node *processes.Process, name string) (accessKey, error) {
	users := iam.NewFromConfig(by.config(node))
	if _, err := users.CreateUser(ctx, &iam.CreateUserInput{UserName: awssdk.String(name)}); err != nil {
		return accessKey{}, err
	}
	made, err := users.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: awssdk.String(name)})
	if err != nil {
		return accessKey{}, err
	}
	return accessKey{*made.AccessKey.AccessKeyId, *made.AccessKey.SecretAccessKey}, nil
}
