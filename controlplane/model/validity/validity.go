// Package validity holds the rules that AWS documents for its resources and that Postern enforces only in strict
// mode. Most of them appear only in the descriptions of AWS's API models, and not in the models' constraints.
//
// The rules read stored records, so one function serves the write that would create a record and the warnings about
// a record that exists. Package service applies them to every write. The few rules about members that are not
// stored read the request instead (request.go).
//
// The package is pure.
package validity

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Violation is a reason why AWS would refuse a resource.
type Violation struct {
	// Code is the code of AWS's error.
	Code string
	// Message names the resource and the rule, in full sentences.
	Message string
	// Resource is the ID or ARN by which a stack knows the resource.
	Resource string
}

// Warning returns the violation as a warning.
func (v Violation) Warning() string { return "AWS would refuse this. " + v.Message }

// rules maps a record type to the function that checks its records.
var rules = map[statev1.Type]func(*checker, *statev1.Record){
	statev1.Type_TYPE_ACM_CERTIFICATE:           checkCertificate,
	statev1.Type_TYPE_CUSTOMER_GATEWAY:          checkCustomerGateway,
	statev1.Type_TYPE_DEPLOYMENT:                checkDeployment,
	statev1.Type_TYPE_FLOW_LOG:                  checkFlowLog,
	statev1.Type_TYPE_FUNCTION:                  checkFunction,
	statev1.Type_TYPE_HOSTED_ZONE:               checkHostedZone,
	statev1.Type_TYPE_KEY_PAIR:                  checkKeyPair,
	statev1.Type_TYPE_LAYER_VERSION:             checkLayer,
	statev1.Type_TYPE_LOAD_BALANCER:             checkBalancer,
	statev1.Type_TYPE_MODEL:                     checkModel,
	statev1.Type_TYPE_RESOLVER_ENDPOINT:         checkResolverEndpoint,
	statev1.Type_TYPE_RESOLVER_RULE:             checkResolverRule,
	statev1.Type_TYPE_RESOLVER_RULE_ASSOCIATION: checkResolverAssociation,
	statev1.Type_TYPE_RESOURCE:                  checkMethods,
	statev1.Type_TYPE_RRSET:                     checkRecordSet,
	statev1.Type_TYPE_SECURITY_GROUP:            checkSecurityGroup,
	statev1.Type_TYPE_TARGET_GROUP:              checkTargetGroup,
	statev1.Type_TYPE_VOLUME:                    checkVolume,
	statev1.Type_TYPE_VPN_GATEWAY:               checkVPNGateway,
}

// Types returns the record types that have rules.
func Types() iter.Seq[statev1.Type] { return maps.Keys(rules) }

// OfRecord returns the rules that a record breaks. The record may be nil, and need not be in v.
func OfRecord(v *state.View, r *statev1.Record) []Violation {
	check := rules[r.GetKey().GetType()]
	if check == nil {
		return nil
	}
	c := &checker{view: v, key: state.KeyOf(r.GetKey())}
	check(c, r)
	return c.found
}

// OfWrite returns the violations that a request and its transaction add to v. It omits those that v already has, so
// that a resource from before strict mode can still be changed and repaired.
func OfWrite(v *state.View, req proto.Message, txn *statev1.Txn) []Violation {
	all := ofRequest(v, req, txn)
	for _, r := range txn.GetPuts() {
		found := OfRecord(v, r)
		if len(found) == 0 {
			continue
		}
		known := OfRecord(v, v.Get(state.KeyOf(r.GetKey())))
		all = append(all, slices.DeleteFunc(found, func(f Violation) bool { return slices.Contains(known, f) })...)
	}
	return all
}

// checker collects the violations of one record or request.
type checker struct {
	view *state.View
	key  state.Key
	// code, subject and resource describe the violations that follow. See about.
	code, subject, resource string
	found                   []Violation
}

// about sets the error code, the beginning of the message and the resource of the violations that follow.
func (c *checker) about(code, subject, resource string) {
	c.code = code
	c.subject = subject
	c.resource = resource
}

// require adds a violation unless ok is true.
func (c *checker) require(ok bool, format string, args ...any) {
	if !ok {
		message := c.subject + ": " + fmt.Sprintf(format, args...) + "."
		c.found = append(c.found, Violation{Code: c.code, Message: message, Resource: c.resource})
	}
}

func (c *checker) maxLength(name, value string, most int) {
	n := utf8.RuneCountInString(value)
	c.require(n <= most, "%s has %d characters, and can have at most %d", name, n, most)
}

// oneOf requires a value to be empty or one of the allowed values.
func (c *checker) oneOf(name, value string, allowed ...string) {
	c.require(value == "" || slices.Contains(allowed, value), "%s is '%s', and must be one of %s", name, value, strings.Join(allowed, ", "))
}

func (c *checker) between(name string, value, least, most int32) {
	c.require(least <= value && value <= most, "%s is %d, and must be between %d and %d", name, value, least, most)
}

// beside returns the key of a record in the account and region of the checked record.
func (c *checker) beside(t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: c.key.Account, Region: c.key.Region, ID: id}
}
