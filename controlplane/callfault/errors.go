package callfault

import (
	"cmp"
	"net/http"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/awsmodel"
)

// These tables hold the codes from the services' models, by signing name. Other services use AWS's common errors.
var (
	internalCodes = map[string]string{
		"dynamodb":        "InternalServerError",
		"ec2":             "InternalError",
		"ecr":             "ServerException",
		"iam":             "ServiceFailure",
		"lambda":          "ServiceException",
		"monitoring":      "InternalServiceError",
		"ram":             "ServerInternalException",
		"route53resolver": "InternalServiceErrorException",
		"s3":              "InternalError",
		"sns":             "InternalError",
		"ssm":             "InternalServerError",
	}
	unavailableCodes = map[string]string{
		"apigateway": "ServiceUnavailableException",
		"ec2":        "Unavailable",
		"logs":       "ServiceUnavailableException",
		"ram":        "ServiceUnavailableException",
	}
)

// errorOf returns a service's error with the status 500 or 503, or else its throttling error.
func errorOf(s *awsmodel.Service, status int) *apierr.Error {
	e := throttlingOf(s)
	switch status {
	case http.StatusInternalServerError:
		e = apierr.New(apierr.KindInternal, cmp.Or(internalCodes[s.SigningName], "InternalFailure"), "An internal error has occurred")
	case http.StatusServiceUnavailable:
		e = apierr.New(apierr.KindUnavailable, cmp.Or(unavailableCodes[s.SigningName], "ServiceUnavailable"), "Service Unavailable")
	}
	return e.WithCause(apierr.CauseInjected)
}

// throttlingOf chooses each kind for the status that it has in the service's protocol.
func throttlingOf(s *awsmodel.Service) *apierr.Error {
	switch {
	case s.SigningName == "apigateway":
		return apierr.New(apierr.KindTooMany, "TooManyRequestsException", "Too Many Requests")
	case s.SigningName == "lambda":
		return apierr.New(apierr.KindTooMany, "TooManyRequestsException", "Rate exceeded")
	case s.SigningName == "ec2":
		return apierr.New(apierr.KindUnavailable, "RequestLimitExceeded", "Request limit exceeded.")
	case s.SigningName == "s3":
		return apierr.New(apierr.KindUnavailable, "SlowDown", "Please reduce your request rate.")
	case s.Protocol == "rest-json":
		return apierr.New(apierr.KindTooMany, "ThrottlingException", "Rate exceeded")
	case s.Protocol == "json":
		return apierr.New(apierr.KindInvalid, "ThrottlingException", "Rate exceeded")
	}
	return apierr.New(apierr.KindInvalid, "Throttling", "Rate exceeded")
}
