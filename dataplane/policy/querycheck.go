package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// QueryChecker finds the mistakes that make a Query impossible, meaning that no real request looks like it. Such a
// query can still be evaluated, but it often misses a Deny that the real request would meet. A condition key that this
// package does not know is not a mistake, unless it resembles a key that was probably meant.
//
// A QueryChecker must only be used by one goroutine at a time.
type QueryChecker struct {
	// tested maps each condition key that the policies use, in lower case, to its spelling in the policies.
	tested map[string]string
	// ids contains the VPC and endpoint IDs of the policies.
	ids []string
	// apiIDs contains the well-formed API IDs of the policies' resources.
	apiIDs map[string]bool
	// rolesWithPath contains the policies' values for aws:PrincipalArn that name a role with a path.
	rolesWithPath []string
	// identities maps the users and roles of the policies, with their names in lower case, to their ARNs.
	identities map[identity][]string
	// needsTransport is true if a condition may treat an absent aws:SecureTransport differently from true.
	needsTransport bool
	// actions contains the actions of the policies, in lower case.
	actions map[string]bool
	// namesCallers is true if a Principal or NotPrincipal element distinguishes callers.
	namesCallers bool
	// names caches the results of examineKeyName.
	names map[string]keyNameCheck
}

// NewQueryChecker returns a checker for queries that are evaluated against the documents. It ignores nil documents.
func NewQueryChecker(docs ...*Document) *QueryChecker {
	c := &QueryChecker{
		tested:     map[string]string{},
		apiIDs:     map[string]bool{},
		identities: map[identity][]string{},
		actions:    map[string]bool{},
		names:      map[string]keyNameCheck{},
	}
	for _, d := range docs {
		if d == nil {
			continue
		}
		for i := range d.statements {
			c.addStatement(&d.statements[i], d.supportsVariables())
		}
	}
	return c
}

func (c *QueryChecker) addStatement(s *statement, variables bool) {
	if s.principal != nil && !s.principal.compiled.anyone {
		c.namesCallers = true
		for _, listed := range s.principal.byType {
			c.addIdentities(listed.values.texts())
		}
	}
	for _, e := range s.action.values {
		c.actions[strings.ToLower(e.text)] = true
	}
	c.addVariables(s.resource.values, variables)
	c.addAPIIDs(s.resource.values.texts())
	for _, b := range s.conditions {
		for _, kv := range b.keys {
			ref := newKeyRef(kv.name)
			c.tested[ref.name] = kv.name
			c.addVariables(kv.values, variables)
			if ref.key == KeySourceVpc || ref.key == KeySourceVpce {
				c.ids = append(c.ids, kv.values.texts()...)
			}
			if ref.key == KeyPrincipalARN {
				c.addRolesWithPath(kv.values.texts())
				c.addIdentities(kv.values.texts())
			}
			if ref.key == KeySecureTransport && (b.name != "Bool" || !slices.Equal(kv.values.texts(), []string{"false"})) {
				c.needsTransport = true
			}
		}
	}
}

func (c *QueryChecker) addVariables(values entries, variables bool) {
	for _, e := range values {
		for _, t := range tokenize(e.text, false, variables) {
			if t.kind == tokenVar {
				c.tested[t.key.name] = cmp.Or(c.tested[t.key.name], t.key.name)
			}
		}
	}
}

// Check returns a message for each mistake in a query, in alphabetical order. It does not repeat the errors of
// Query.Request.
func (c *QueryChecker) Check(q *Query) []string { return c.check(q, false) }

// CheckPartial is like Check for the result of ParsePartialQuery, in which a missing value stands for any value.
func (c *QueryChecker) CheckPartial(q *Query) []string { return c.check(q, true) }

// queryCheck is the state of checking one query.
type queryCheck struct {
	*QueryChecker
	query *Query
	// context is the query's context with keys in lower case.
	context  map[string]Values
	messages []string
}

func (c *QueryChecker) check(q *Query, partial bool) []string {
	k := queryCheck{QueryChecker: c, query: q, context: make(map[string]Values, len(q.Context))}
	for name, values := range q.Context {
		k.context[strings.ToLower(name)] = values
	}
	for name, values := range q.Context {
		if key, known := LookupKey(name); known {
			k.checkValues(key, values)
			continue
		}
		before := len(k.messages)
		k.checkKeyName(name)
		if len(k.messages) == before {
			k.checkOtherValues(name, values)
		}
	}
	if q.Action != "" {
		k.checkAction()
	}
	if q.Resource != "" {
		k.checkResource()
	}
	if q.Principal != "" {
		k.checkPrincipal()
	}
	k.checkContradictions()
	// A misspelt key also looks like an absent key, so report absent keys only if nothing else is wrong.
	if !partial && len(k.messages) == 0 {
		k.checkMissingKeys()
	}
	slices.Sort(k.messages)
	return k.messages
}

func (k *queryCheck) report(format string, args ...any) {
	k.messages = append(k.messages, fmt.Sprintf(format, args...))
}

// firstValue returns the first value that the query gives for a key, or an empty string.
func (k *queryCheck) firstValue(key Key) string {
	if values := k.context[keyRefsByName[key.String()].name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// queryHasKey reports whether the query mentions a key. An empty list states that the key is absent on purpose.
func (k *queryCheck) queryHasKey(key Key) bool {
	_, ok := k.context[keyRefsByName[key.String()].name]
	return ok
}

func (k *queryCheck) policyTestsKey(key Key) bool {
	return k.tested[keyRefsByName[key.String()].name] != ""
}

// callsAPI reports whether the query's action belongs to execute-api.
func (k *queryCheck) callsAPI() bool {
	service, _, _ := strings.Cut(cmp.Or(k.query.Action, DefaultAction), ":")
	return strings.EqualFold(service, invokeService)
}

func (k *queryCheck) checkContradictions() {
	vpc := k.firstValue(KeySourceVpc)
	if arn := k.firstValue(KeySourceVpcARN); arn != "" && vpc != "" && !strings.HasSuffix(arn, "/"+vpc) {
		k.report("aws:SourceVpcArn %q contradicts aws:SourceVpc %q", arn, vpc)
	}
	current, hasCurrent := parseInstant(k.firstValue(KeyCurrentTime))
	epoch, hasEpoch := parseEpoch(k.firstValue(KeyEpochTime))
	if hasCurrent && hasEpoch && current.seconds != epoch {
		k.report("aws:EpochTime %d contradicts aws:CurrentTime, which is %d", epoch, current.seconds)
	}
	if k.firstValue(KeyMultiFactorAuthAge) != "" && parseBool(k.firstValue(KeyMultiFactorAuthPresent)) == 0 {
		k.report("aws:MultiFactorAuthAge is absent if aws:MultiFactorAuthPresent is false")
	}
}

// checkMissingKeys reports keys that a policy tests and that the query lacks, although an edge would have set them.
func (k *queryCheck) checkMissingKeys() {
	if !k.callsAPI() {
		return
	}
	lacks := func(key Key) bool { return k.policyTestsKey(key) && !k.queryHasKey(key) }
	endpointKeys := []Key{KeySourceVpc, KeySourceVpce, KeySourceVpcARN, KeyVpcSourceIP}
	given := slices.IndexFunc(endpointKeys, func(key Key) bool { return k.firstValue(key) != "" })
	for _, key := range endpointKeys {
		if given >= 0 && lacks(key) {
			k.report("the policy tests %s, which every request with %s has; add the key", key, endpointKeys[given])
		}
	}
	source, _ := parseAddr(k.firstValue(KeySourceIP))
	if given < 0 && source.IsPrivate() && lacks(KeyVpcSourceIP) {
		k.report("aws:SourceIp %s is a private address; a request through a VPC endpoint has it in aws:VpcSourceIp", source)
	}
	if given < 0 && !source.IsValid() && (lacks(KeySourceIP) || lacks(KeyVpcSourceIP)) {
		k.report("the policy tests the caller's address, which every request has; add aws:SourceIp, or aws:VpcSourceIp for a private API")
	}
	// Query.Request derives aws:EpochTime from aws:CurrentTime, but not the reverse.
	if !k.queryHasKey(KeyCurrentTime) && (k.policyTestsKey(KeyCurrentTime) || lacks(KeyEpochTime)) {
		k.report("the policy tests the time, which every request has; add aws:CurrentTime")
	}
	if k.needsTransport && lacks(KeySecureTransport) {
		k.report("the policy tests aws:SecureTransport, which is true in every request; add the key")
	}
	if lacks(KeyUserAgent) {
		k.report("the policy tests aws:UserAgent, which nearly every client sends; add the key, with an empty value if there is none")
	}
	if k.query.Principal != "" {
		for _, key := range underivedCallerKeys(k.query.Principal) {
			if lacks(key) {
				k.report("the policy tests %s, which every request of this principal has; add the key", key)
			}
		}
		return
	}
	callerKeys := []Key{KeyPrincipalARN, KeyPrincipalAccount, KeyPrincipalOrgID, KeyUserID, KeyUsername}
	given = slices.IndexFunc(callerKeys, func(key Key) bool { return k.firstValue(key) != "" })
	if given >= 0 && (k.namesCallers || slices.ContainsFunc(callerKeys, lacks)) {
		k.report("an anonymous request has no %s; give the caller's ARN as the principal", callerKeys[given])
	}
}

// underivedCallerKeys returns the keys that every request of a principal has, but that do not follow from its ARN.
func underivedCallerKeys(arn string) []Key {
	switch id, _ := parseIdentity(arn); id.kind {
	case identityUser:
		return []Key{KeyUserID}
	case identityRole, identitySession:
		return []Key{KeyUserID, KeyTokenIssueTime, KeyMultiFactorAuthPresent}
	case identityFederatedUser:
		return []Key{KeyTokenIssueTime, KeyMultiFactorAuthPresent}
	}
	return nil
}
