package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// minPartSize is the size that AWS requires of every part but the last.
const minPartSize = 5 << 20

func uploadKey(bucket, id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_UPLOAD, ID: bucket + "/" + id}
}

// findUpload returns the records of an upload and its bucket.
func findUpload(v *state.View, c service.Caller, name, key, id string) (bucket, upload *statev1.Record, err error) {
	if bucket, err = find(v, c, name); err != nil {
		return nil, nil, err
	}
	if upload = v.Get(uploadKey(name, id)); upload.GetUpload().GetKey() != key || upload == nil {
		return nil, nil, notFound("NoSuchUpload", "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.")
	}
	return bucket, upload, nil
}

func (s *server) CreateMultipartUpload(
	ctx context.Context, req *s3v1.CreateMultipartUploadRequest,
) (*s3v1.CreateMultipartUploadResponse, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(find, req.GetBucket(), func(
		_ *state.View, _ service.Caller, bucket *statev1.Record,
	) (*service.Decision[*s3v1.CreateMultipartUploadResponse], error) {
		txn, headers, err := acceptUpload(bucket, req.GetHeaders())
		if err != nil {
			return nil, err
		}
		id := s.cfg.RandomAlphanumeric(32)
		upload := &s3v1.Upload{Key: req.GetKey(), Headers: headers}
		txn.Puts = append(txn.Puts, state.NewRecord(uploadKey(req.GetBucket(), id), upload))
		return service.NewDecision(txn, &s3v1.CreateMultipartUploadResponse{UploadId: id}), nil
	}))
}

func byNumber(p *s3v1.Part, number int32) int { return cmp.Compare(p.GetNumber(), number) }

func (s *server) UploadPart(ctx context.Context, req *s3v1.UploadPartRequest) (*s3v1.UploadPartResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*s3v1.UploadPartResponse], error) {
		_, r, err := findUpload(v, c, req.GetBucket(), req.GetKey(), req.GetUploadId())
		if err != nil {
			return nil, err
		}
		part := proto.CloneOf(req.GetPart())
		part.Object.ModifiedMs = s.cfg.Now().UnixMilli()
		upload := proto.CloneOf(r.GetUpload())
		i, again := slices.BinarySearchFunc(upload.GetParts(), part.GetNumber(), byNumber)
		if again {
			upload.Parts[i] = part
		} else {
			upload.Parts = slices.Insert(upload.Parts, i, part)
		}
		return service.NewDecision(service.ReplaceTxn(r, upload), &s3v1.UploadPartResponse{}), nil
	})
}

func (s *server) ListParts(ctx context.Context, req *s3v1.ListPartsRequest) (*s3v1.ListPartsResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	_, r, err := findUpload(v, service.CallerOf(ctx), req.GetBucket(), req.GetKey(), req.GetUploadId())
	return &s3v1.ListPartsResponse{Parts: r.GetUpload().GetParts()}, err
}

func (s *server) CompleteMultipartUpload(
	ctx context.Context, req *s3v1.CompleteMultipartUploadRequest,
) (*s3v1.CompleteMultipartUploadResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*s3v1.CompleteMultipartUploadResponse], error) {
		bucket, r, err := findUpload(v, c, req.GetBucket(), req.GetKey(), req.GetUploadId())
		if err != nil {
			return nil, err
		}
		if err := checkPrecondition(req.GetPrecondition(), v.Get(objectKey(req.GetBucket(), req.GetKey()))); err != nil {
			return nil, err
		}
		// The ETag of a multipart object is the MD5 of the parts' MD5s, followed by the number of parts.
		whole, sums := &s3v1.Object{Headers: r.GetUpload().GetHeaders()}, md5.New()
		for n, chosen := range req.GetParts() {
			if n > 0 && chosen.GetNumber() <= req.GetParts()[n-1].GetNumber() {
				return nil, apierr.New(apierr.KindInvalid, "InvalidPartOrder", "The list of parts was not in ascending order. Parts must be ordered by part number.")
			}
			i, found := slices.BinarySearchFunc(r.GetUpload().GetParts(), chosen.GetNumber(), byNumber)
			if !found || r.GetUpload().GetParts()[i].GetObject().GetEtag() != chosen.GetEtag() {
				return nil, apierr.New(apierr.KindInvalid, "InvalidPart", "One or more of the specified parts could not be found. "+
					"The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.")
			}
			part := r.GetUpload().GetParts()[i].GetObject()
			if part.GetSize() < minPartSize && n < len(req.GetParts())-1 && v.Settings().GetStrict() {
				return nil, apierr.New(apierr.KindInvalid, "EntityTooSmall", "Your proposed upload is smaller than the minimum allowed size")
			}
			whole.Contents, whole.Size = append(whole.Contents, part.GetContents()...), whole.GetSize()+part.GetSize()
			sum, _ := hex.DecodeString(part.GetEtag())
			sums.Write(sum)
		}
		if len(req.GetParts()) == 0 {
			return nil, apierr.New(apierr.KindInvalid, "MalformedXML", "The XML you provided was not well-formed or did not validate against our published schema")
		}
		whole.Etag = fmt.Sprintf("%x-%d", sums.Sum(nil), len(req.GetParts()))
		txn := within(bucket)
		txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
		txn.Deletes = []*statev1.Key{r.GetKey()}
		whole = s.put(v, txn, bucket.GetBucket(), req.GetKey(), whole)
		return service.NewDecision(txn, &s3v1.CompleteMultipartUploadResponse{Object: whole}), nil
	})
}

func (s *server) AbortMultipartUpload(
	ctx context.Context, req *s3v1.AbortMultipartUploadRequest,
) (*s3v1.AbortMultipartUploadResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*s3v1.AbortMultipartUploadResponse], error) {
		_, r, err := findUpload(v, c, req.GetBucket(), req.GetKey(), req.GetUploadId())
		if err != nil {
			return nil, err
		}
		return service.NewDecision(service.DeleteTxn(r), &s3v1.AbortMultipartUploadResponse{}), nil
	})
}
