package elbv2

import (
	"context"
	"slices"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const maxCertificates = 25

// useCertificate requires a certificate to exist when the write commits.
func (w *write) useCertificate(arn string) error {
	r := w.find(arn)
	if r.GetAcmCertificate() == nil {
		return refuse("CertificateNotFound",
			"Certificate '%s' not found: create one with `aws acm request-certificate` or `aws acm import-certificate`", arn)
	}
	w.open(r)
	return nil
}

func (s *server) AddListenerCertificates(
	ctx context.Context, req *elbv2v1.AddListenerCertificatesRequest,
) (*elbv2v1.AddListenerCertificatesResponse, error) {
	return editListener(ctx, s, req, req.GetListenerArn(), func(
		w *write, _ *statev1.LoadBalancer, l *statev1.Listener,
	) (*elbv2v1.AddListenerCertificatesResponse, error) {
		if protocol := l.GetListener().GetProtocol(); !loadbalancer.IsEncrypted(protocol) {
			return nil, invalid("A certificate cannot be specified for %s listeners", protocol)
		}
		answer := &elbv2v1.AddListenerCertificatesResponse{}
		for _, c := range req.GetCertificates() {
			if err := w.useCertificate(c.GetCertificateArn()); err != nil {
				return nil, err
			}
			if !slices.Contains(l.Certificates, c.GetCertificateArn()) {
				l.Certificates = append(l.Certificates, c.GetCertificateArn())
			}
			answer.Certificates = append(answer.Certificates, &elbv2v1.Certificate{CertificateArn: c.CertificateArn, IsDefault: new(false)})
		}
		if len(l.Certificates) > maxCertificates {
			return nil, refuse("TooManyCertificates", "A listener can have at most %d certificates besides the default", maxCertificates)
		}
		return answer, nil
	})
}

func (s *server) RemoveListenerCertificates(
	ctx context.Context, req *elbv2v1.RemoveListenerCertificatesRequest,
) (*elbv2v1.RemoveListenerCertificatesResponse, error) {
	return editListener(ctx, s, req, req.GetListenerArn(), func(
		_ *write, _ *statev1.LoadBalancer, l *statev1.Listener,
	) (*elbv2v1.RemoveListenerCertificatesResponse, error) {
		for _, c := range req.GetCertificates() {
			if i := slices.Index(l.Certificates, c.GetCertificateArn()); i >= 0 {
				l.Certificates = slices.Delete(l.Certificates, i, i+1)
			} else if slices.Contains(balancing.Certificates(l), c.GetCertificateArn()) {
				return nil, refuse("OperationNotPermitted", "The default certificate cannot be removed")
			}
		}
		return &elbv2v1.RemoveListenerCertificatesResponse{}, nil
	})
}

// DescribeListenerCertificates returns all certificates on one page.
func (s *server) DescribeListenerCertificates(
	ctx context.Context, req *elbv2v1.DescribeListenerCertificatesRequest,
) (*elbv2v1.DescribeListenerCertificatesResponse, error) {
	l, err := s.readListener(ctx, req.GetListenerArn())
	answer := &elbv2v1.DescribeListenerCertificatesResponse{}
	for i, arn := range balancing.Certificates(l) {
		answer.Certificates = append(answer.Certificates, &elbv2v1.Certificate{CertificateArn: &arn, IsDefault: new(i == 0)})
	}
	return answer, err
}
