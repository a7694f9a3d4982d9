package image

import (
	"slices"
	"strings"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// Terraform's most_recent picks the newest of the images that match. A tie would leave that choice to the order of
// the image IDs, which differs between regions.
func TestNewestMatchIsUnambiguous(t *testing.T) {
	images := All("eu-central-1")
	slices.SortFunc(images, func(a, b *ec2v1.Image) int {
		return strings.Compare(b.GetCreationDate(), a.GetCreationDate())
	})
	for i := 1; i < len(images); i++ {
		if images[i].GetCreationDate() == images[i-1].GetCreationDate() {
			t.Errorf("%s and %s have the same creation date", images[i].GetName(), images[i-1].GetName())
		}
	}
	for _, prefix := range []string{"amzn2-ami-hvm", "al2023-ami-", "ubuntu/images/hvm-ssd/ubuntu-jammy", "debian-12"} {
		newest := slices.IndexFunc(images, func(i *ec2v1.Image) bool { return strings.HasPrefix(i.GetName(), prefix) })
		if newest < 0 {
			t.Fatalf("no image name starts with %s", prefix)
		}
		if got := images[newest].GetArchitecture(); got != X86 {
			t.Errorf("the newest image named %s* has the architecture %s, want %s", prefix, got, X86)
		}
	}
}
