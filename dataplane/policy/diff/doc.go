// Package diff compares two versions of a policy. It finds requests that the
// new policy allows and the old one does not, and the reverse. It returns one
// small example of each, a witness, or proves that there are none.
//
//	r, err := diff.Compare(old, new, diff.Options{})
//	fmt.Print(r) // equal; or different, with witnesses; or unknown
//
// Each witness is verified by package policy, as an edge would decide it.
// Equal is proven for all requests of this universe:
//
//   - For the resource policy of an API, the action is any action of execute-api, and the resource
//     is any ARN of execute-api with an account and a partition.
//   - For identity policies, and for resource policies that name another service, the action is
//     any service:name, and the resource is any ARN or "*".
//   - For trust policies, the action is any action of STS, and the resource is the role.
//   - Services and identity providers are callers for trust policies and for the resource policies
//     of other services. They have none of the keys that follow from a caller.
//   - Any other caller is anonymous, an account's root user, a user, a role or its
//     session, or a federated user, of any name without * and ?. The keys
//     aws:PrincipalArn, aws:PrincipalAccount, aws:PrincipalType, aws:username,
//     and aws:userid where it is known, have the values that follow from its ARN.
//   - aws:CurrentTime and aws:EpochTime are the same time, from the year 2000
//     on, or both absent.
//   - Any other key is absent or has any text. It may have several texts,
//     unless it has a single value in every call of an API. Texts have no
//     control characters. An empty aws:Referer or aws:UserAgent is absent.
//
// Options restrict this universe. If possible, a witness is a request that can
// occur at an edge: execute-api:Invoke on api/stage/VERB/path, only keys that
// edges set, a VPC only with an endpoint, tags only for authenticated callers.
// Other calls of APIs are marked hypothetical.
//
// Equal means that both policies allow the same requests. A denial that becomes
// explicit, or no longer is, is reported separately, since it matters only if
// another policy allows the request.
//
// With Options.Attachment, the package compares access instead: whether an edge
// admits a caller, for every decision of the caller's policies or an authorizer.
//
// Compare is safe for concurrent use.
package diff
