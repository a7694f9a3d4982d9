package apikey

import (
	"encoding/hex"
	"testing"
)

// Nodes and edges of different versions compare these hashes, and the state stores them.
func TestHashStaysTheSame(t *testing.T) {
	sum := Hash("123456789012", "us-west-2", "0123456789abcdefghij")
	if got, want := hex.EncodeToString(sum[:]), "389dd3f327ffdd05b36a1c8bbb4f8bf31ff2779dd2921209c8b3dbe8384aa67c"; got != want {
		t.Errorf("hash %s, want %s", got, want)
	}
	if Hash("123456789012", "eu-west-1", "0123456789abcdefghij") == sum {
		t.Error("the region makes no difference")
	}
}
