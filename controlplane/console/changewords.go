package console

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// narrator describes audit events in words, such as "Deployed pets to prod".
//
// An audit event holds the operation and the keys of the records that it changed, but not their values. The
// narrator therefore takes names from the objects as they are now, and names a deleted object by its ID.
type narrator struct {
	names directory
	// dns holds the DNS changes that the cluster still stores, by their IDs.
	dns map[string]*adminv1.DnsChangeStatus
}

func newNarrator(names directory, changes []*adminv1.DnsChangeStatus) narrator {
	n := narrator{names: names, dns: map[string]*adminv1.DnsChangeStatus{}}
	for _, change := range changes {
		n.dns[change.GetId()] = change
	}
	return n
}

// changedIDs returns the IDs of the records of one type that an event changed.
func changedIDs(e *adminv1.AuditEvent, recordType string) (ids []string) {
	for _, c := range e.GetChanges() {
		if c.GetType() == recordType {
			ids = append(ids, c.GetId())
		}
	}
	return ids
}

// changedAPI returns the ID of the API that an event changed, or "". The IDs of an API's parts have the form
// API/PART.
func changedAPI(e *adminv1.AuditEvent) string {
	for _, c := range e.GetChanges() {
		switch c.GetType() {
		case "rest-api", "resource", "deployment", "stage", "model", "request-validator", "authorizer", "gateway-response",
			"documentation-part", "documentation-version":
			api, _, _ := strings.Cut(c.GetId(), "/")
			return api
		}
	}
	return ""
}

// changedStage returns the name of the stage that an event changed, or "".
func changedStage(e *adminv1.AuditEvent) string {
	_, stage, _ := strings.Cut(cmp.Or(changedIDs(e, "stage")...), "/")
	return stage
}

// fixedWords describes the operations whose names do not explain them.
var fixedWords = map[string]string{
	"postern:AdvanceDns":     "Advanced the DNS clock",
	"postern:SetDnsFault":    "Injected a DNS fault",
	"postern:ClearDnsFaults": "Cleared DNS faults",
	"postern:UpdateSettings": "Changed the cluster's settings",
	"postern:RegisterPlaces": "Registered edges or DNS servers",
	"postern:EnsureClient":   "Created a client's network interface",
	"postern:UseConsoleLink": "Signed in to the console",
}

// describe returns a sentence, without a full stop, that says what an event did.
func (n narrator) describe(e *adminv1.AuditEvent) string {
	if e.GetWipe() {
		return "Reset the cluster"
	}
	if words, ok := fixedWords[e.GetOperation()]; ok {
		return words
	}
	service, operation, _ := strings.Cut(e.GetOperation(), ":")
	if createsVPC(e) && operation != "CreateVpc" {
		// The first call to EC2 in a region creates the default VPC, even if the call only reads.
		return "Created the default VPC"
	}
	if api := changedAPI(e); api != "" && service == "apigateway" {
		return n.describeAPI(e, operation, api)
	}
	if service == "route53" {
		var names []string
		for _, change := range n.dnsChanges(e) {
			for _, name := range change.GetNames() {
				names = append(names, strings.TrimSuffix(name, "."))
			}
		}
		slices.Sort(names)
		if len(names) > 0 {
			return pastTense(operation) + " " + progress.Names(slices.Compact(names), 2)
		}
	}
	subject := subjectRecord(e, operation)
	switch {
	case subject == nil && operation == "":
		return "Updated the cluster's own records"
	case subject == nil:
		return pastTense(operation)
	case operation == "":
		return "Updated " + nounOf(strings.Split(subject.GetType(), "-")) + " " + n.nameOf(subject)
	}
	// Some operations, such as DeleteVpcEndpoints, have a plural name even if they change one object.
	words := pastTense(operation)
	if strings.HasSuffix(kebab(operation), subject.GetType()+"s") && len(changedIDs(e, subject.GetType())) == 1 {
		words = strings.TrimSuffix(words, "s")
	}
	if strings.HasSuffix(strings.TrimSuffix(kebab(operation), "s"), strings.TrimSuffix(subject.GetType(), "s")) {
		return words + " " + n.nameOf(subject)
	}
	return words + " (" + n.nameOf(subject) + ")"
}

// createsVPC reports whether an event created a VPC. A new record has a hash only of its value after the change.
func createsVPC(e *adminv1.AuditEvent) bool {
	return slices.ContainsFunc(e.GetChanges(), func(c *adminv1.AuditChange) bool {
		return c.GetType() == "vpc" && c.GetBefore() == "" && c.GetAfter() != ""
	})
}

// describeAPI describes an operation of API Gateway that changed an API or one of its parts.
func (n narrator) describeAPI(e *adminv1.AuditEvent, operation, id string) string {
	api := inSentence(n.names.apis()[id], id)
	stage := changedStage(e)
	switch {
	case operation == "CreateDeployment" && stage != "":
		return "Deployed " + api + " to " + stage
	case operation == "PutRestApi":
		return "Imported a definition into API " + api
	case operation == "UpdateRestApi":
		if words := n.describeAssociation(e, api); words != "" {
			return words
		}
	}
	switch {
	case strings.HasSuffix(operation, "RestApi"):
		return pastTense(strings.TrimSuffix(operation, "RestApi")) + " API " + api
	case strings.HasSuffix(operation, "Stage") && stage != "":
		return pastTense(operation) + " " + stage + " of API " + api
	}
	return pastTense(operation) + " in API " + api
}

// describeAssociation describes the endpoints that an update of an API associated or disassociated. It
// returns "" if there are none.
func (n narrator) describeAssociation(e *adminv1.AuditEvent, api string) string {
	// An association rewrites the endpoint's record. A disassociation shows only in the DNS change.
	added := changedIDs(e, "vpc-endpoint")
	var removed []string
	for _, change := range n.dnsChanges(e) {
		for _, name := range change.GetRemoved() {
			if _, endpoint, ok := splitAssociationName(name); ok {
				removed = append(removed, endpoint)
			}
		}
	}
	endpoints := func(ids []string) string {
		var names []string
		for _, id := range ids {
			names = append(names, inSentence(n.names.endpoints()[id], id))
		}
		if len(names) == 1 {
			return "endpoint " + names[0]
		}
		return "endpoints " + progress.Names(names, 2)
	}
	switch {
	case len(added) > 0 && len(removed) > 0:
		return "Replaced " + endpoints(removed) + " with " + endpoints(added) + " in API " + api
	case len(added) > 0:
		return "Associated " + endpoints(added) + " with API " + api
	case len(removed) > 0:
		return "Disassociated " + endpoints(removed) + " from API " + api
	}
	return ""
}

// dnsChanges returns the DNS changes that an event wrote.
func (n narrator) dnsChanges(e *adminv1.AuditEvent) (changes []*adminv1.DnsChangeStatus) {
	for _, id := range changedIDs(e, "dns-change") {
		if change := n.dns[id]; change != nil {
			changes = append(changes, change)
		}
	}
	return changes
}

// subjectRecord returns the changed record that an operation is mainly about, or nil. That is the record
// whose type is the longest part of the operation's name, or else the first record that users know.
func subjectRecord(e *adminv1.AuditEvent, operation string) *adminv1.AuditChange {
	var first, best *adminv1.AuditChange
	name := kebab(operation)
	for _, c := range e.GetChanges() {
		switch c.GetType() {
		case "dns-change", "token", "settings", "last-version", "session-count", "api-key-value", "stack-event", "stack-undo":
			continue
		}
		first = cmp.Or(first, c)
		if strings.Contains(name, c.GetType()) && len(c.GetType()) > len(best.GetType()) {
			best = c
		}
	}
	return cmp.Or(best, first)
}

// nameOf returns the name of a changed record, or its ID if the name is unknown.
func (n narrator) nameOf(c *adminv1.AuditChange) string {
	var name string
	switch c.GetType() {
	case "rest-api":
		name = n.names.apis()[c.GetId()]
	case "vpc":
		name = n.names.vpcs()[c.GetId()]
	case "vpc-endpoint":
		name = n.names.endpoints()[c.GetId()]
	}
	id := c.GetId()
	// The key of an object in a VPC starts with the VPC's ID.
	if parent, own, ok := strings.Cut(id, "/"); ok && strings.HasPrefix(parent, "vpc-") {
		id = own
	}
	return inSentence(name, id)
}

// irregularVerbs holds the verbs of operations whose past tense does not follow the rules in pastTense.
var irregularVerbs = map[string]string{
	"put": "set", "set": "set", "reset": "reset", "run": "launched", "stop": "stopped", "tag": "tagged",
	"untag": "untagged", "keep": "registered", "get": "requested", "transfer": "transferred", "send": "sent",
}

// pastTense turns the name of an operation into words. CreateVpcEndpoint becomes "Created VPC endpoint".
func pastTense(operation string) string {
	words := strings.Split(kebab(operation), "-")
	verb := words[0]
	switch {
	case irregularVerbs[verb] != "":
		verb = irregularVerbs[verb]
	case strings.HasSuffix(verb, "e"):
		verb += "d"
	case strings.HasSuffix(verb, "fy"), strings.HasSuffix(verb, "py"):
		verb = strings.TrimSuffix(verb, "y") + "ied"
	default:
		verb += "ed"
	}
	return strings.TrimSpace(string(unicode.ToUpper(rune(verb[0]))) + verb[1:] + " " + nounOf(words[1:]))
}

// nounOf joins lower-case words, and writes the abbreviations among them in upper case.
func nounOf(words []string) string {
	words = slices.Clone(words)
	for i, word := range words {
		switch word {
		case "acl", "api", "cidr", "dhcp", "dns", "iam", "mfa", "nat", "rest", "saml", "url", "vpc", "vpn":
			words[i] = strings.ToUpper(word)
		}
	}
	return strings.Join(words, " ")
}

// objects returns references to the API, stage and VPC endpoints that an event changed, if they still exist.
func (n narrator) objects(e *adminv1.AuditEvent) (refs []ref) {
	if id := changedAPI(e); id != "" && n.names.API(id).URL != "" {
		refs = append(refs, n.names.API(id))
		if stage := changedStage(e); stage != "" && e.GetOperation() != "apigateway:DeleteStage" {
			refs = append(refs, stageRef(id, stage))
		}
	}
	for _, id := range changedIDs(e, "vpc-endpoint") {
		if r := n.names.Endpoint(id); r.URL != "" {
			refs = append(refs, r)
		}
	}
	return refs
}

// isStackProgress reports whether a write only records the progress of a stack's operation. The stack's page shows that
// progress, and the changes to the stack's resources are writes of their own.
func isStackProgress(e *adminv1.AuditEvent) bool {
	return e.GetOperation() == "" && len(changedIDs(e, "stack"))+len(changedIDs(e, "stack-resource"))+len(changedIDs(e, "stack-event")) > 0
}
