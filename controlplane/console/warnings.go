package console

import (
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/apierr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// awsWarnings lists the parts of the configuration that would fail on AWS.
type awsWarnings struct {
	List []*adminv1.Warning
	// Strict is true if they fail here too.
	Strict bool
}

// warningsAbout returns the warnings about the object with an ID. If id is empty, it returns all warnings in the user's
// account and region. There are none for a user who may not list them, or without the admin service.
func (v *visit) warningsAbout(id string) (awsWarnings, error) {
	answer, err := v.admin.ListWarnings(v.ctx, &adminv1.ListWarningsRequest{})
	if err != nil && status.Code(err) != codes.Unimplemented && apierr.FromGRPC(err).Kind != apierr.KindAccessDenied {
		return awsWarnings{}, err
	}
	list := slices.DeleteFunc(answer.GetWarnings(), func(w *adminv1.Warning) bool {
		return w.GetAccount() != v.User.Account || w.GetRegion() != v.User.Region || id != "" && w.GetSubject() != id
	})
	return awsWarnings{List: list, Strict: answer.GetStrict()}, nil
}
