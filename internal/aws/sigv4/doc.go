// Package sigv4 verifies AWS Signature Version 4, in the Authorization header and
// in the query of a presigned URL.
//
// Verifier.Parse returns the Claim of a request, which names the access key and the
// scope of the signature. The caller looks up the key, and lets the Claim check its
// time and scope. Verifier.Verify then checks the signature. The package knows
// nothing about accounts and stores no secrets: a Key is derived from one, and
// valid for one day, region and service.
//
// The canonical form is that of AWS's SDKs for services other than S3: the path as
// it was sent, escaped once more. Some SDKs remove empty segments and dot segments
// from the path before they sign it, others do not. Both forms are accepted, unless
// Verifier.Routed is set. The sources are "Create a signed AWS API request" in
// AWS's IAM User Guide, and the signing test suite of its SDKs.
package sigv4
