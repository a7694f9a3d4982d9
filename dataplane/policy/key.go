package policy

import "strings"

// Key identifies a condition key that the edge sets, such as aws:SourceVpce. A Request has dedicated
// storage for these keys, and holds all other keys by name in Request.Extra.
type Key uint8

const (
	KeySourceVpc Key = iota
	KeySourceVpce
	KeySourceVpcARN
	KeyVpcSourceIP
	KeySourceIP
	KeyReferer
	KeyUserAgent
	KeySecureTransport
	KeyCurrentTime
	KeyEpochTime
	KeySourceARN
	KeyTokenIssueTime
	KeyMultiFactorAuthPresent
	KeyMultiFactorAuthAge
	KeyPrincipalARN
	KeyPrincipalAccount
	KeyPrincipalOrgID
	KeyPrincipalType
	KeyUserID
	KeyUsername
	KeyPrincipalIsAWSService
	KeyViaAWSService
	KeyResourceAccount
	KeyRequestedRegion

	numKeys
)

// These pseudo-keys say where to find a condition key that has no Key constant: keyExtra in Request.Extra,
// keyTag in the principal's tags, and keyOrgPaths in the principal's OrgPaths.
const (
	keyExtra = numKeys + iota
	keyTag
	keyOrgPaths
)

var keyNames = [numKeys]string{
	KeySourceVpc:              "aws:SourceVpc",
	KeySourceVpce:             "aws:SourceVpce",
	KeySourceVpcARN:           "aws:SourceVpcArn",
	KeyVpcSourceIP:            "aws:VpcSourceIp",
	KeySourceIP:               "aws:SourceIp",
	KeyReferer:                "aws:Referer",
	KeyUserAgent:              "aws:UserAgent",
	KeySecureTransport:        "aws:SecureTransport",
	KeyCurrentTime:            "aws:CurrentTime",
	KeyEpochTime:              "aws:EpochTime",
	KeySourceARN:              "aws:SourceArn",
	KeyTokenIssueTime:         "aws:TokenIssueTime",
	KeyMultiFactorAuthPresent: "aws:MultiFactorAuthPresent",
	KeyMultiFactorAuthAge:     "aws:MultiFactorAuthAge",
	KeyPrincipalARN:           "aws:PrincipalArn",
	KeyPrincipalAccount:       "aws:PrincipalAccount",
	KeyPrincipalOrgID:         "aws:PrincipalOrgID",
	KeyPrincipalType:          "aws:PrincipalType",
	KeyUserID:                 "aws:userid",
	KeyUsername:               "aws:username",
	KeyPrincipalIsAWSService:  "aws:PrincipalIsAWSService",
	KeyViaAWSService:          "aws:ViaAWSService",
	KeyResourceAccount:        "aws:ResourceAccount",
	KeyRequestedRegion:        "aws:RequestedRegion",
}

// String returns the key's name as AWS spells it.
func (k Key) String() string { return keyNames[k] }

var keysByName = func() map[string]Key {
	m := make(map[string]Key, numKeys)
	for k, name := range keyNames {
		m[strings.ToLower(name)] = Key(k)
	}
	return m
}()

const (
	tagPrefix    = "aws:principaltag/"
	orgPathsName = "aws:principalorgpaths"
)

// listKeys are keys whose values are lists: they require ForAllValues or
// ForAnyValue, and can't be used as variables.
var listKeys = map[string]bool{
	orgPathsName:                         true,
	"aws:tagkeys":                        true,
	"aws:calledvia":                      true,
	"aws:principalservicenameslist":      true,
	"aws:sourceorgpaths":                 true,
	"aws:resourceorgpaths":               true,
	"cognito-identity.amazonaws.com:amr": true,
}

// LookupKey finds a known key by its name in any case.
func LookupKey(name string) (Key, bool) {
	k, ok := keysByName[strings.ToLower(name)]
	return k, ok
}

// keyRef is a condition key that is resolved when a policy is compiled, so that
// finding its value in a request takes one array access or one map lookup.
type keyRef struct {
	key  Key
	list bool
	hash uint16 // the result of hashName
	// name is the condition key in lower case.
	name string
	tag  string // the part after aws:principaltag/, for keyTag
}

// keyRefsByName maps the AWS name of each Key constant to its precomputed keyRef.
var keyRefsByName = func() map[string]keyRef {
	m := make(map[string]keyRef, numKeys)
	for k, name := range keyNames {
		lower := strings.ToLower(name)
		m[name] = keyRef{key: Key(k), name: lower, hash: hashName(lower)}
	}
	return m
}()

func newKeyRef(name string) keyRef {
	if r, ok := keyRefsByName[name]; ok {
		return r
	}
	r := keyRef{key: keyExtra, name: strings.ToLower(name)}
	r.list = listKeys[r.name]
	r.hash = hashName(r.name)
	if k, ok := keysByName[r.name]; ok {
		r.key = k
	} else if tag, ok := strings.CutPrefix(r.name, tagPrefix); ok {
		r.key, r.tag = keyTag, tag
	} else if r.name == orgPathsName {
		r.key = keyOrgPaths
	}
	return r
}

// presentBit returns the key's bit in Request.present if its value is stored as
// text in Request.values, else 0.
func (k *keyRef) presentBit() uint64 {
	if k.key < numKeys && addrSlot(k.key) < 0 {
		return 1 << k.key
	}
	return 0
}

// isNamed reports whether the key's value can only be in Request.Extra or among the principal's tags.
func (k *keyRef) isNamed() bool { return k.key == keyExtra || k.key == keyTag }
