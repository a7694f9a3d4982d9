package policy

import (
	"bytes"
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unsafe"
)

// Request is the input of a policy evaluation. It can be reused after Reset. A condition key that was not
// set is absent, and each operator defines what that means. Some keys also get values from fields such as
// Time and Principal, as their comments describe.
//
// A Request must not be modified, nor used by another goroutine, while a Program evaluates it: evaluation
// caches the text of addresses and times in it.
type Request struct {
	// Principal is the authenticated caller, or nil for an anonymous caller. Assigning this field affects
	// only Principal elements and principal tags. Use SetPrincipal to also set derived condition keys such
	// as aws:PrincipalArn.
	Principal *Principal
	// Action is service:Name, such as execute-api:Invoke, in any case.
	Action string

	// Resource is the ARN of the requested resource, as text: for execute-api
	// arn:partition:execute-api:region:account:api/stage/VERB/path, with the raw
	// path as it was received. Text with fewer than five colons is not an ARN, and
	// only the pattern * matches it.
	Resource []byte

	// The following fields are grouped so that the data that nearly every policy tests is adjacent in
	// memory.
	// present has bit k set if the request has a value for Key k.
	present uint64
	values  [numKeys]string
	// addrs holds the values of the address keys, indexed by addrSlot.
	addrs [2]netip.Addr

	// Time is when the request was received; it is the value of aws:CurrentTime
	// and aws:EpochTime, to the second, unless these were set by Set. The zero
	// time leaves both absent.
	Time time.Time

	// Extra holds the values of all other condition keys, by lower-cased name.
	// An empty list is the same as an absent key. It also overrides the tags
	// and organisation paths of the principal.
	Extra map[string][]string

	// These buffers hold the formatted Time and addresses during an evaluation.
	// They are part of the Request because local buffers in Eval would escape to the heap.
	iso      [32]byte
	epoch    [24]byte
	addrText [2][48]byte
}

// addrSlot returns the index of an address key in Request.addrs, -1 for all
// other keys.
func addrSlot(k Key) int {
	switch k {
	case KeyVpcSourceIP:
		return 0
	case KeySourceIP:
		return 1
	}
	return -1
}

// Reset clears the Request for reuse, which makes every condition key absent. It sets Extra to nil rather
// than emptying the map, which may be shared.
func (r *Request) Reset() { *r = Request{} }

// Clone returns a copy of the Request with its own copies of all strings, so
// that it stays valid when the buffers behind the original are reused.
// Principal and Extra are shared, since their contents are never modified.
func (r *Request) Clone() *Request {
	c := *r
	c.Action = strings.Clone(r.Action)
	c.Resource = bytes.Clone(r.Resource)
	for k, v := range c.values {
		c.values[k] = strings.Clone(v)
	}
	return &c
}

// Set gives a condition key a single value. An empty string counts as a value, except for aws:Referer and
// aws:UserAgent, where it makes the key absent.
func (r *Request) Set(k Key, v string) {
	if v == "" && (k == KeyReferer || k == KeyUserAgent) {
		r.Unset(k)
		return
	}
	r.present |= 1 << k
	r.values[k] = v
	if slot := addrSlot(k); slot >= 0 {
		// Ignore parse errors. An invalid address is stored as the zero Addr, which matches no range.
		r.addrs[slot], _ = parseAddr(v)
	}
}

// SetAddr sets the value of an address key; v4-mapped addresses are unmapped
// and a zone is dropped. The zero Addr makes the key absent.
func (r *Request) SetAddr(k Key, a netip.Addr) {
	slot := addrSlot(k)
	if slot < 0 || !a.IsValid() {
		r.Unset(k)
		return
	}
	r.present |= 1 << k
	r.values[k] = ""
	r.addrs[slot] = a.WithZone("").Unmap()
}

// Unset makes a key absent.
func (r *Request) Unset(k Key) {
	r.present &^= 1 << k
	r.values[k] = ""
	if slot := addrSlot(k); slot >= 0 {
		r.addrs[slot] = netip.Addr{}
	}
}

// SetContext sets the values of any condition key by name, whether or not it has a Key constant. It is
// meant for requests that are described as text, and may allocate. For a key that comes from an HTTP
// header, several values are joined with commas.
func (r *Request) SetContext(name string, values ...string) {
	lower := strings.ToLower(name)
	k, known := keysByName[lower]
	r.setContext(lower, k, known, values)
}

func (r *Request) setContext(lower string, k Key, known bool, values []string) {
	if known && (k == KeyReferer || k == KeyUserAgent) && len(values) > 1 {
		values = []string{strings.Join(values, ",")}
	}
	if known && len(values) == 1 {
		r.Set(k, values[0])
		return
	}
	if known {
		// The values go into r.Extra. Clear any single value that Set stored for the key, because it would
		// take precedence over r.Extra.
		r.Unset(k)
	}
	if r.Extra == nil {
		r.Extra = make(map[string][]string)
	}
	r.Extra[lower] = values
}

// SetPrincipal makes p the caller, and sets the condition keys derived from it, such as aws:PrincipalArn.
// All these keys are absent if p is nil (anonymous), an AWS service or an identity provider. The one
// exception is aws:PrincipalIsAWSService, which is true for a service.
func (r *Request) SetPrincipal(p *Principal) {
	r.Principal = p
	var arn, account, org, kind, id, name, isService, viaService string
	if p != nil && p.Type == TypeService {
		isService = "true"
	}
	if p != nil && !p.isExternal() {
		arn = p.ARN
		account = p.Account
		org = p.OrgID
		kind = string(p.Type)
		id = p.UserID
		name = p.UserName
		isService, viaService = "false", "false"
		if p.RoleARN != "" {
			// For a role session, aws:PrincipalArn is the role's ARN.
			arn = p.RoleARN
		}
	}
	for _, kv := range [...]struct {
		k Key
		v string
	}{
		{KeyPrincipalARN, arn}, {KeyPrincipalAccount, account}, {KeyPrincipalOrgID, org},
		{KeyPrincipalType, kind}, {KeyUserID, id}, {KeyUsername, name},
		{KeyPrincipalIsAWSService, isService}, {KeyViaAWSService, viaService},
	} {
		if kv.v == "" {
			r.Unset(kv.k)
		} else {
			r.Set(kv.k, kv.v)
		}
	}
}

// SetMultiFactorAuth sets the MFA keys of a caller with temporary credentials.
// at is the time of the MFA authentication in Unix seconds, 0 if there was
// none. Its age is computed at r.Time.
func (r *Request) SetMultiFactorAuth(at int64) {
	if at == 0 {
		r.Set(KeyMultiFactorAuthPresent, "false")
		r.Unset(KeyMultiFactorAuthAge)
		return
	}
	r.Set(KeyMultiFactorAuthPresent, "true")
	r.Set(KeyMultiFactorAuthAge, strconv.FormatInt(max(r.Time.Unix()-at, 0), 10))
}

// SetResource sets Resource to a copy of arn. It returns false, and changes
// nothing, if arn is not an ARN of six parts.
func (r *Request) SetResource(arn string) bool {
	if parts, n := splitARN(arn); n != arnParts || parts[0] != "arn" {
		return false
	}
	r.Resource = []byte(arn)
	return true
}

// contextValues holds the values of a key in a request: none, one, or a list.
type contextValues struct {
	one  string
	list []string
	n    int
}

func singleValue(v string) contextValues { return contextValues{one: v, n: 1} }

func (f *contextValues) at(i int) string {
	if f.list != nil {
		return f.list[i]
	}
	return f.one
}

// isEmptySet reports whether the value is one empty string, which ForAllValues and ForAnyValue treat as an empty set.
func (f *contextValues) isEmptySet() bool { return f.n == 1 && f.at(0) == "" }

// lookup returns the request's values for a condition key. It formats addresses and times into buffers in
// the Request. Repeated lookups of a key write the same bytes, so earlier results stay valid.
func (r *Request) lookup(k *keyRef) contextValues {
	if k.key < numKeys && r.present&(1<<k.key) != 0 {
		v := r.values[k.key]
		if slot := addrSlot(k.key); slot >= 0 && v == "" {
			if a := r.addrs[slot]; a.IsValid() {
				v = unsafeString(a.AppendTo(r.addrText[slot][:0]))
			}
		}
		return singleValue(v)
	}
	if r.Extra != nil {
		if list := r.Extra[k.name]; len(list) > 0 {
			return contextValues{list: list, n: len(list)}
		}
	}
	switch k.key {
	case KeyCurrentTime:
		if !r.Time.IsZero() {
			return singleValue(unsafeString(r.Time.UTC().AppendFormat(r.iso[:0], "2006-01-02T15:04:05Z")))
		}
	case KeyEpochTime:
		if !r.Time.IsZero() {
			return singleValue(unsafeString(strconv.AppendInt(r.epoch[:0], r.Time.Unix(), 10)))
		}
	case keyTag:
		if r.Principal != nil {
			if v, ok := r.Principal.Tags[k.tag]; ok {
				return singleValue(v)
			}
		}
	case keyOrgPaths:
		if r.Principal != nil && len(r.Principal.OrgPaths) > 0 {
			return contextValues{list: r.Principal.OrgPaths, n: len(r.Principal.OrgPaths)}
		}
	}
	return contextValues{}
}

// lookupVariable returns the value of a key as a policy variable, which requires exactly one value.
func (r *Request) lookupVariable(k *keyRef) (string, bool) {
	if values := r.lookup(k); values.n == 1 && !k.list {
		return values.at(0), true
	}
	return "", false
}

// lookupAddr returns the value of an address key, which was parsed when it was set,
// so that conditions need not parse it again.
func (r *Request) lookupAddr(k *keyRef) (netip.Addr, bool) {
	if slot := addrSlot(k.key); slot >= 0 && r.present&(1<<k.key) != 0 {
		return r.addrs[slot], true
	}
	return netip.Addr{}, false
}

// lookupTime returns the value of a key that comes from r.Time, without formatting and parsing it.
func (r *Request) lookupTime(k *keyRef) (instant, bool) {
	if k.key != KeyCurrentTime && k.key != KeyEpochTime || r.present&(1<<k.key) != 0 || r.Extra != nil && len(r.Extra[k.name]) > 0 {
		return instant{}, false
	}
	// Outside this range the formatted time has another meaning: four digits are a year, and a year has four digits.
	const first, year10000 = 10_000, 253_402_300_800
	seconds := r.Time.Unix()
	return instant{seconds: seconds}, seconds >= first && seconds < year10000
}

// unsafeString returns bytes as a string without copying them. The result is valid only
// while the bytes do not change, which is for the duration of one evaluation.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
