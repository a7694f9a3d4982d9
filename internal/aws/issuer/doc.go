// Package issuer verifies the tokens of user pools: JSON Web Tokens (RFC 7519) from Amazon Cognito, or from
// any issuer with OpenID Connect discovery that stands in for it.
//
// Pools maps each user pool to the issuer whose tokens it accepts. Keys holds the public keys of issuers:
// it fetches them on first use, refreshes them in the background, and keeps them while an issuer is
// unreachable. Without a key, no token is valid.
//
// The package dials nothing itself: its users supply a transport. It contacts only configured URLs and the
// key set URLs that those issuers advertise. Pools are immutable, and Keys is safe for concurrent use.
package issuer
