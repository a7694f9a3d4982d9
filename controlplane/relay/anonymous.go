package relay

import (
	"net/http"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/clock"
)

// AnonymousDenial returns the reason why an unsigned request to S3 must be denied, or "". In strict mode, the bucket's
// policy must allow such a request if it is addressed to one of AWS's host names. Otherwise the request only causes a
// warning.
func (r *Relay) AnonymousDenial(in *http.Request, account, region string) (string, error) {
	if !servicehost.IsAWS(servicehost.FromHeader(in.Host)) {
		return "", nil
	}
	q, err := inspect(in, "s3", account, region)
	if err != nil {
		return "", err
	}
	v := r.cfg.View()
	strict := v.Settings().GetStrict()
	origin := envelope.Origin(in.Context())
	for _, needed := range q.permissions(v) {
		asked := &policy.Request{Action: needed.action, Resource: []byte(needed.resource), Time: clock.Now()}
		q.s3.Describe(asked)
		if serviceaccess.AllowsAnonymous(v, origin, asked) {
			continue
		}
		// A function may swallow the error, so its denied requests are recorded too.
		if !strict || origin.GetFunction() != "" {
			r.cfg.RecordCall(serviceaccess.ObserveAnonymous(origin, asked, region))
		}
		if strict {
			return serviceaccess.AnonymousDenial(asked), nil
		}
		break
	}
	return "", nil
}
