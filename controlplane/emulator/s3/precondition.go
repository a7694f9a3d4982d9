package s3

import (
	"github.com/posternhq/postern/controlplane/apierr"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ErrPrecondition is S3's error for a conditional request whose condition does not hold.
var ErrPrecondition = apierr.New(apierr.KindPrecondition, "PreconditionFailed",
	"At least one of the pre-conditions you specified did not hold")

// ErrNoSuchKey is S3's error for a key that has no object.
var ErrNoSuchKey = apierr.New(apierr.KindNotFound, "NoSuchKey", "The specified key does not exist.")

// checkPrecondition returns an error unless the current object of a key, which may be nil, meets a
// precondition. Every write of an object also writes its bucket's record (see within), so the result still
// holds when the transaction commits.
func checkPrecondition(p *s3v1.Precondition, current *statev1.Record) *apierr.Error {
	switch etag := p.GetEtag(); {
	case p.GetAbsent() && current != nil:
		return ErrPrecondition
	case etag == "":
		return nil
	case current == nil:
		return ErrNoSuchKey
	case etag != "*" && etag != current.GetObject().GetEtag():
		return ErrPrecondition
	}
	return nil
}
