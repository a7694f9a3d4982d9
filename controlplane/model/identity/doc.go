// Package identity finds the owner of an access key. It reads the records of
// accounts, users, roles, groups, access keys, MFA devices and sessions from a
// View, and seals and opens the secrets in them.
//
// It knows the names of identities (ARNs, unique ids, record keys), which
// credentials are valid at a given time, and which policies apply to their holder.
// Held.Ask evaluates these policies for a request. The caller combines the result
// with other policies and makes the decision. The package verifies no signatures.
// controlplane/service/iam writes the records.
//
// Every function depends only on a View, the time and a keyring, except that a
// Compiler caches compiled policies. A Compiler and a Holder are safe for
// concurrent use, but a Holder and its records must not be modified.
package identity
