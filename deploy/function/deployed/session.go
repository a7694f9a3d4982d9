package deployed

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// checkInterval is the shortest time between two checks of a function's session.
const checkInterval = time.Second

// session holds the credentials of a function. The cluster decides when to replace them: long before
// they expire, and when the role has been created or replaced. A session is safe for concurrent use.
type session struct {
	admin    adminv1.AdminClient
	function *lambdav1.FunctionConfiguration
	// warn writes a problem to the function's log.
	warn func(problem string)
	// credentials holds the function's current credentials. It is nil until the cluster has issued any.
	credentials atomic.Pointer[adminv1.EnsureFunctionSessionResponse]
	edges       vpcclient.Edges

	// mu is held while the credentials are checked, so that no call proceeds with old credentials during a
	// renewal.
	mu      sync.Mutex
	checked time.Time
	// problem is the last problem that was logged.
	problem string
}

// renewCredentials checks the credentials, unless it has just done so, and reports whether it replaced them. If the
// cluster does not answer, the function keeps the credentials that it has.
func (s *session) renewCredentials(ctx context.Context, timeout time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.checked) < checkInterval {
		return false
	}
	defer func() { s.checked = time.Now() }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	held := s.credentials.Load()
	response, err := s.admin.EnsureFunctionSession(ctx, &adminv1.EnsureFunctionSessionRequest{
		FunctionName: s.function.GetFunctionName(),
		Version:      s.function.GetVersion(),
		AccessKeyId:  held.GetAccessKeyId(),
	})
	if err != nil {
		if held == nil || !liveness.IsUnavailable(err) {
			s.reportProblem("can't get credentials for the function's role: " + err.Error())
		}
		return false
	}
	if reason := response.GetRoleError(); reason != "" {
		s.reportProblem(reason + ". AWS would not run this function; here it runs without that role.")
	}
	if response.GetAccessKeyId() == "" {
		return false
	}
	s.credentials.Store(response)
	// Give the edges a moment to learn of the new session, because the function may use it at once to call
	// an API. The function must run even if that fails, so the error is ignored.
	_ = s.edges.Await(ctx, s.admin, 0)
	return true
}

// reportProblem logs a problem unless it is the same as the last one. s.mu is held.
func (s *session) reportProblem(problem string) {
	if problem != s.problem {
		s.problem = problem
		s.warn(problem)
	}
}

// credentialVariables returns the credentials as environment variables.
func (s *session) credentialVariables() []string {
	c := s.credentials.Load()
	if c == nil {
		// The cluster has issued no credentials, so set dummy ones; otherwise SDKs would search this
		// machine for real ones. The account ID serves as the access key. A cluster without authentication
		// takes it as the caller's account, and a cluster with authentication refuses it.
		account := strings.Split(s.function.GetFunctionArn(), ":")[4]
		return []string{"AWS_ACCESS_KEY_ID=" + account, "AWS_SECRET_ACCESS_KEY=none"}
	}
	return []string{
		"AWS_ACCESS_KEY_ID=" + c.GetAccessKeyId(),
		"AWS_SECRET_ACCESS_KEY=" + c.GetSecretAccessKey(),
		"AWS_SESSION_TOKEN=" + c.GetSessionToken(),
	}
}
