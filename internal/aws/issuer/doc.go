// Package issuer verifies the tokens of user pools: JSON Web Tokens (RFC 7519) of Amazon
// Cognito, or of any issuer with OpenID Connect discovery that stands in for it.
//
// Pools says whose tokens a user pool accepts. Keys holds the public keys of issuers: it
// fetches them when they are first needed, refreshes them in the background, and keeps them
// while an issuer can't be reached. Without a key no token is valid.
//
// The package dials nothing itself: its users give it a transport. It contacts only URLs
// that were configured, and those of the keys that such an issuer names. Pools are
// immutable, Keys is safe for concurrent use.
package issuer
