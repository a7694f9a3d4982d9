package iam

import (
	"context"

	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

// These operations list things that users and roles can have on AWS but never have in Postern. Terraform
// calls each of them before it deletes a user or role, and gives up if one fails.

// existing returns the name of the user in a request, which defaults to the caller and is "" for the root
// user. It returns an error if the user does not exist.
func (s *server) existing(ctx context.Context, name *string) (string, error) {
	user, err := s.named(ctx, name)
	if err == nil && user != "" {
		_, _, err = s.read(ctx, users, user)
	}
	return user, err
}

func (s *server) ListSSHPublicKeys(ctx context.Context, req *iamv1.ListSSHPublicKeysRequest) (*iamv1.ListSSHPublicKeysResponse, error) {
	_, err := s.existing(ctx, req.UserName)
	return &iamv1.ListSSHPublicKeysResponse{IsTruncated: new(false)}, err
}

func (s *server) ListSigningCertificates(
	ctx context.Context, req *iamv1.ListSigningCertificatesRequest,
) (*iamv1.ListSigningCertificatesResponse, error) {
	_, err := s.existing(ctx, req.UserName)
	return &iamv1.ListSigningCertificatesResponse{IsTruncated: new(false)}, err
}

func (s *server) ListServiceSpecificCredentials(
	ctx context.Context, req *iamv1.ListServiceSpecificCredentialsRequest,
) (*iamv1.ListServiceSpecificCredentialsResponse, error) {
	_, err := s.existing(ctx, req.UserName)
	return &iamv1.ListServiceSpecificCredentialsResponse{}, err
}

func (s *server) GetLoginProfile(ctx context.Context, req *iamv1.GetLoginProfileRequest) (*iamv1.EmptyResponse, error) {
	return nil, s.noLoginProfile(ctx, req.UserName)
}

func (s *server) DeleteLoginProfile(ctx context.Context, req *iamv1.DeleteLoginProfileRequest) (*iamv1.EmptyResponse, error) {
	return nil, s.noLoginProfile(ctx, req.UserName)
}

func (s *server) noLoginProfile(ctx context.Context, name *string) error {
	user, err := s.existing(ctx, name)
	if err != nil {
		return err
	}
	return noSuchEntity("Login Profile for User %s cannot be found.", user)
}
