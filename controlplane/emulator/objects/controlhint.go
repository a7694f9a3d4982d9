package objects

import (
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/internal/pattern"
)

// controlTimeout is how long after reading a bucket Terraform is expected to have requested its tags.
const controlTimeout = 3 * time.Second

// controlHint tells users why Terraform fails on every bucket. The provider sends requests for S3 Control to the host
// ACCOUNT.ENDPOINT, which usually does not resolve. Postern can only notice that those requests do not arrive.
type controlHint struct {
	mu sync.Mutex
	// timer is not nil while a request for S3 Control is expected.
	timer *time.Timer
}

// observe is called for each request to S3 and S3 Control.
func (h *controlHint) observe(operation, userAgent string, logger *slog.Logger) {
	isControl := strings.HasPrefix(operation, serviceaccess.S3Control)
	// The provider reads the request payment of each bucket that it manages, and then the tags.
	if !isControl && (operation != "GetBucketRequestPayment" || !usesS3Control(userAgent)) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.timer != nil {
		h.timer.Stop()
		h.timer = nil
	}
	if !isControl {
		h.timer = time.AfterFunc(controlTimeout, func() {
			logger.Warn("Terraform has read a bucket, but its request for the tags has not arrived. " +
				"If it reports `no such host`, run it as: HTTP_PROXY=$AWS_ENDPOINT_URL terraform apply " +
				"(for https, see docs/reference/compatibility.md)")
		})
	}
}

var providerVersion = pattern.Lazy(`terraform-provider-aws/v?(\d+)\.(\d+)`)

// usesS3Control reports whether a client is Terraform's AWS provider, in version 6.23 or later or in an unknown version.
func usesS3Control(userAgent string) bool {
	version := providerVersion().FindStringSubmatch(userAgent)
	if version == nil {
		return strings.Contains(userAgent, "terraform-provider-aws/")
	}
	// A number that is too large becomes the largest integer.
	major, _ := strconv.Atoi(version[1])
	minor, _ := strconv.Atoi(version[2])
	return major > 6 || major == 6 && minor >= 23
}
