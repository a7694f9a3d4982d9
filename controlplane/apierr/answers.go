package apierr

import (
	"net/http"

	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// answer is the HTTP status and exception name that one protocol uses for one Kind of error.
type answer struct {
	status int
	code   string
}

// restJSON maps each Kind to API Gateway's HTTP status and exception name.
var restJSON = [kinds]answer{
	KindInternal:        {http.StatusInternalServerError, "InternalServerErrorException"},
	KindInvalid:         {http.StatusBadRequest, "BadRequestException"},
	KindValidation:      {http.StatusBadRequest, "ValidationException"},
	KindSerialization:   {http.StatusBadRequest, "SerializationException"},
	KindNotFound:        {http.StatusNotFound, "NotFoundException"},
	KindConflict:        {http.StatusConflict, "ConflictException"},
	KindLimit:           {http.StatusTooManyRequests, "LimitExceededException"},
	KindTooMany:         {http.StatusTooManyRequests, "TooManyRequestsException"},
	KindUnauthenticated: {http.StatusForbidden, "MissingAuthenticationTokenException"},
	KindUnauthorized:    {http.StatusUnauthorized, "UnauthorizedException"},
	KindAccessDenied:    {http.StatusForbidden, "AccessDeniedException"},
	KindTooLarge:        {http.StatusRequestEntityTooLarge, "RequestEntityTooLargeException"},
	KindUnavailable:     {http.StatusServiceUnavailable, "ServiceUnavailableException"},
	KindUnsupported:     {http.StatusNotImplemented, "NotImplementedException"},
	KindDryRun:          {http.StatusPreconditionFailed, "DryRunOperation"},
	KindExists:          {http.StatusConflict, "ConflictException"},
	KindTargetTooLong:   {http.StatusRequestURITooLong, "RequestUriTooLongException"},
	KindHeadersTooLarge: {http.StatusRequestHeaderFieldsTooLarge, "RequestHeaderFieldsTooLargeException"},
	KindPrecondition:    {http.StatusPreconditionFailed, "PreconditionFailed"},
	KindRange:           {http.StatusRequestedRangeNotSatisfiable, "InvalidRange"},
}

// ec2Query maps each Kind to EC2's HTTP status and error code. Most client errors are 400, including
// missing resources.
var ec2Query = [kinds]answer{
	KindInternal:        {http.StatusInternalServerError, "InternalError"},
	KindInvalid:         {http.StatusBadRequest, "InvalidParameterValue"},
	KindValidation:      {http.StatusBadRequest, "InvalidParameterValue"},
	KindSerialization:   {http.StatusBadRequest, "InvalidParameterValue"},
	KindNotFound:        {http.StatusBadRequest, "InvalidID"},
	KindConflict:        {http.StatusBadRequest, "IncorrectState"},
	KindLimit:           {http.StatusBadRequest, "ResourceLimitExceeded"},
	KindTooMany:         {http.StatusServiceUnavailable, "RequestLimitExceeded"},
	KindUnauthenticated: {http.StatusUnauthorized, "AuthFailure"},
	KindUnauthorized:    {http.StatusForbidden, "UnauthorizedOperation"},
	KindAccessDenied:    {http.StatusForbidden, "UnauthorizedOperation"},
	KindTooLarge:        {http.StatusRequestEntityTooLarge, "RequestEntityTooLarge"},
	KindUnavailable:     {http.StatusServiceUnavailable, "Unavailable"},
	KindUnsupported:     {http.StatusNotImplemented, "NotImplemented"},
	KindDryRun:          {http.StatusPreconditionFailed, "DryRunOperation"},
	KindExists:          {http.StatusBadRequest, "IncorrectState"},
	KindTargetTooLong:   {http.StatusRequestURITooLong, "RequestUriTooLong"},
	KindHeadersTooLarge: {http.StatusRequestHeaderFieldsTooLarge, "RequestHeaderFieldsTooLarge"},
	KindPrecondition:    {http.StatusPreconditionFailed, "PreconditionFailed"},
	KindRange:           {http.StatusRequestedRangeNotSatisfiable, "InvalidRange"},
}

// query maps each Kind to the HTTP status and error code of the AWS Query protocol (STS, IAM).
var query = [kinds]answer{
	KindInternal:        {http.StatusInternalServerError, "InternalFailure"},
	KindInvalid:         {http.StatusBadRequest, "ValidationError"},
	KindValidation:      {http.StatusBadRequest, "ValidationError"},
	KindSerialization:   {http.StatusBadRequest, "MalformedInput"},
	KindNotFound:        {http.StatusNotFound, "NoSuchEntity"},
	KindConflict:        {http.StatusConflict, "ConcurrentModification"},
	KindLimit:           {http.StatusConflict, "LimitExceeded"},
	KindTooMany:         {http.StatusBadRequest, "Throttling"},
	KindUnauthenticated: {http.StatusForbidden, "MissingAuthenticationToken"},
	KindUnauthorized:    {http.StatusForbidden, "AccessDenied"},
	KindAccessDenied:    {http.StatusForbidden, "AccessDenied"},
	KindTooLarge:        {http.StatusRequestEntityTooLarge, "RequestEntityTooLarge"},
	KindUnavailable:     {http.StatusServiceUnavailable, "ServiceUnavailable"},
	KindUnsupported:     {http.StatusNotImplemented, "NotImplemented"},
	KindDryRun:          {http.StatusPreconditionFailed, "DryRunOperation"},
	KindExists:          {http.StatusConflict, "EntityAlreadyExists"},
	KindTargetTooLong:   {http.StatusRequestURITooLong, "RequestUriTooLong"},
	KindHeadersTooLarge: {http.StatusRequestHeaderFieldsTooLarge, "RequestHeaderFieldsTooLarge"},
	KindPrecondition:    {http.StatusPreconditionFailed, "PreconditionFailed"},
	KindRange:           {http.StatusRequestedRangeNotSatisfiable, "InvalidRange"},
}

// restXML maps each Kind to Route 53's HTTP status and error code.
var restXML = [kinds]answer{
	KindInternal:        {http.StatusInternalServerError, "InternalFailure"},
	KindInvalid:         {http.StatusBadRequest, "InvalidInput"},
	KindValidation:      {http.StatusBadRequest, "InvalidInput"},
	KindSerialization:   {http.StatusBadRequest, "MalformedXML"},
	KindNotFound:        {http.StatusNotFound, "NoSuchChange"},
	KindConflict:        {http.StatusBadRequest, "PriorRequestNotComplete"},
	KindLimit:           {http.StatusBadRequest, "LimitsExceeded"},
	KindTooMany:         {http.StatusBadRequest, "Throttling"},
	KindUnauthenticated: {http.StatusForbidden, "MissingAuthenticationToken"},
	KindUnauthorized:    {http.StatusForbidden, "AccessDenied"},
	KindAccessDenied:    {http.StatusForbidden, "AccessDenied"},
	KindTooLarge:        {http.StatusRequestEntityTooLarge, "RequestEntityTooLarge"},
	KindUnavailable:     {http.StatusServiceUnavailable, "ServiceUnavailable"},
	KindUnsupported:     {http.StatusNotImplemented, "NotImplemented"},
	KindDryRun:          {http.StatusPreconditionFailed, "DryRunOperation"},
	KindExists:          {http.StatusConflict, "HostedZoneAlreadyExists"},
	KindTargetTooLong:   {http.StatusRequestURITooLong, "RequestUriTooLong"},
	KindHeadersTooLarge: {http.StatusRequestHeaderFieldsTooLarge, "RequestHeaderFieldsTooLarge"},
	KindPrecondition:    {http.StatusPreconditionFailed, "PreconditionFailed"},
	KindRange:           {http.StatusRequestedRangeNotSatisfiable, "InvalidRange"},
}

// json maps each Kind to Route 53 Resolver's HTTP status and exception name. All client errors are 400.
var json = [kinds]answer{
	KindInternal:        {http.StatusInternalServerError, "InternalServiceErrorException"},
	KindInvalid:         {http.StatusBadRequest, "InvalidParameterException"},
	KindValidation:      {http.StatusBadRequest, "ValidationException"},
	KindSerialization:   {http.StatusBadRequest, "SerializationException"},
	KindNotFound:        {http.StatusBadRequest, "ResourceNotFoundException"},
	KindConflict:        {http.StatusBadRequest, "ResourceInUseException"},
	KindLimit:           {http.StatusBadRequest, "LimitExceededException"},
	KindTooMany:         {http.StatusBadRequest, "ThrottlingException"},
	KindUnauthenticated: {http.StatusBadRequest, "MissingAuthenticationTokenException"},
	KindUnauthorized:    {http.StatusBadRequest, "AccessDeniedException"},
	KindAccessDenied:    {http.StatusBadRequest, "AccessDeniedException"},
	KindTooLarge:        {http.StatusRequestEntityTooLarge, "RequestEntityTooLargeException"},
	KindUnavailable:     {http.StatusServiceUnavailable, "ServiceUnavailableException"},
	KindUnsupported:     {http.StatusNotImplemented, "NotImplementedException"},
	KindDryRun:          {http.StatusPreconditionFailed, "DryRunOperation"},
	KindExists:          {http.StatusBadRequest, "ResourceExistsException"},
	KindTargetTooLong:   {http.StatusRequestURITooLong, "RequestUriTooLongException"},
	KindHeadersTooLarge: {http.StatusRequestHeaderFieldsTooLarge, "RequestHeaderFieldsTooLargeException"},
	KindPrecondition:    {http.StatusPreconditionFailed, "PreconditionFailed"},
	KindRange:           {http.StatusRequestedRangeNotSatisfiable, "InvalidRange"},
}

// Answer returns the HTTP status and the exception name that a protocol uses
// for the error. A non-empty Code overrides the name; the status always comes from the table.
func (e *Error) Answer(protocol awsv1.Protocol_Kind) (status int, code string) {
	table := &restJSON
	switch protocol {
	case awsv1.Protocol_KIND_EC2_QUERY:
		table = &ec2Query
	case awsv1.Protocol_KIND_QUERY:
		table = &query
	case awsv1.Protocol_KIND_REST_XML:
		table = &restXML
	case awsv1.Protocol_KIND_JSON:
		table = &json
	}
	kind := e.Kind
	if kind < 0 || kind >= kinds {
		kind = KindInternal
	}
	row := table[kind]
	if e.Code != "" {
		row.code = e.Code
	}
	return row.status, row.code
}
