package route53

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/rdata"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are AWS's quotas on a batch of record changes and on a zone. An UPSERT counts twice toward the
// limits of a batch.
const (
	maxBatchRecords    = 1000
	maxBatchCharacters = 32_000
	maxZoneSets        = 10_000
	maxTTL             = 1<<31 - 1
)

// setID returns the ID of a record set. IDs sort in the order in which Route 53 lists record sets: by name
// with reversed labels, then by type. A space separates the name from the type. It sorts before every
// character of a name, so com.example. comes before com.example.www.
func setID(z *statev1.HostedZone, name, rtype string) string {
	return z.GetId() + " " + reversedName(name) + " " + rtype
}

// reversedName returns a name with reversed labels: "com.example.www." for
// "www.example.com.".
func reversedName(name string) string {
	labels := rdata.Labels(name)
	slices.Reverse(labels)
	return strings.Join(labels, ".") + "."
}

// setKey returns the key of a record set. If the set has an identifier, that follows its setID.
func setKey(c service.Caller, z *statev1.HostedZone, set *statev1.ResourceRecordSet) state.Key {
	id := setID(z, set.GetName(), set.GetType())
	if set.GetRouting() != nil {
		id += " " + identifierOf(set)
	}
	return global(c, statev1.Type_TYPE_RRSET, id)
}

func setRecord(c service.Caller, z *statev1.HostedZone, set *statev1.ResourceRecordSet) *statev1.Record {
	return state.NewRecord(setKey(c, z, set), set)
}

// storedGroup returns the record sets with a setID: one plain set, or the sets with a routing policy.
func storedGroup(v *state.View, c service.Caller, id string) []*statev1.ResourceRecordSet {
	if r := v.Get(global(c, statev1.Type_TYPE_RRSET, id)); r != nil {
		return []*statev1.ResourceRecordSet{r.GetRrset()}
	}
	var group []*statev1.ResourceRecordSet
	for r := range v.List(statev1.Type_TYPE_RRSET, c.Account, "", id+" ") {
		group = append(group, r.GetRrset())
	}
	return group
}

// setsOf returns the record sets of a zone in order.
func setsOf(v *state.View, c service.Caller, z *statev1.HostedZone) iter.Seq[*statev1.Record] {
	return v.List(statev1.Type_TYPE_RRSET, c.Account, "", z.GetId()+" ")
}

// recordChange returns the DNS change that replaces the record set before with after. One of the two may be
// nil, for a creation or a deletion.
func recordChange(before, after *statev1.ResourceRecordSet) *statev1.RecordChange {
	named := after
	if named == nil {
		named = before
	}
	return &statev1.RecordChange{Name: named.GetName(), Type: named.GetType(), Before: plainSet(before), After: plainSet(after)}
}

// plainSet converts a stored Route 53 record set to the RRset form that name servers use.
func plainSet(set *statev1.ResourceRecordSet) *statev1.RRset {
	if set == nil {
		return nil
	}
	out := &statev1.RRset{Ttl: set.GetTtl(), Routing: set.GetRouting(), HealthCheckId: set.GetHealthCheckId()}
	switch {
	case set.GetAlias() != nil:
		out.Alias = aliasedName(set.GetAlias())
		out.EvaluateTargetHealth = set.GetAlias().GetEvaluateTargetHealth()
	case set.GetType() == "A":
		out.Addresses = set.GetValues()
	default:
		out.Values = set.GetValues()
	}
	return out
}

// groupSet is like plainSet, for all record sets with one name and type.
func groupSet(group []*statev1.ResourceRecordSet) *statev1.RRset {
	if len(group) == 0 {
		return nil
	}
	if group[0].GetRouting() == nil {
		return plainSet(group[0])
	}
	out := &statev1.RRset{}
	for _, set := range group {
		out.Members = append(out.Members, plainSet(set))
	}
	return out
}

// ChangeResourceRecordSets applies a batch of changes to a zone atomically.
func (s *server) ChangeResourceRecordSets(
	ctx context.Context, req *route53v1.ChangeResourceRecordSetsRequest,
) (*route53v1.ChangeResourceRecordSetsResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*route53v1.ChangeResourceRecordSetsResponse], error) {
		changes, err := readBatch(req.GetChangeBatch())
		if err != nil {
			return nil, err
		}
		r, err := findZone(v, c, req.GetId())
		if err != nil {
			return nil, err
		}
		b := &batch{
			view:   v,
			caller: c,
			zone:   proto.CloneOf(r.GetHostedZone()),
			sets:   map[state.Key]*statev1.ResourceRecordSet{},
			groups: map[string][]*statev1.ResourceRecordSet{},

			loadsExisting: s.cfg.LoadsExisting(),
		}
		if err := b.apply(changes); err != nil {
			return nil, err
		}
		txn := &statev1.Txn{Guards: []*statev1.Guard{service.GuardUnchanged(r)}}
		records := b.write(txn)
		if b.zone.GetRrsets() > maxZoneSets {
			return nil, invalidBatch([]string{fmt.Sprintf("Number of records limit of %d exceeded.", maxZoneSets)})
		}
		change := s.zoneChange(v, c, b.zone, req.GetChangeBatch().GetComment(), records)
		if err := usable(change); err != nil {
			return nil, err
		}
		txn.Puts = append(txn.Puts, zoneRecord(c, b.zone), dnschange.Record(change))
		response := &route53v1.ChangeResourceRecordSetsResponse{ChangeInfo: changeInfo(s.cfg, v, change)}
		return service.NewDecision(txn, response, failoverWarnings(changes)...), nil
	})
}

// setChange is one syntactically valid change of a batch.
type setChange struct {
	action string
	set    *statev1.ResourceRecordSet
}

func (c setChange) String() string {
	return fmt.Sprintf("[Action=%s, Name=%s, Type=%s, SetIdentifier=%s]",
		c.action, c.set.GetName(), c.set.GetType(), cmp.Or(identifierOf(c.set), "null"))
}

// readBatch parses a batch and makes the checks that do not depend on the zone.
func readBatch(in *route53v1.ChangeBatch) ([]setChange, error) {
	if len(in.GetChanges()) == 0 {
		return nil, invalidInput("Invalid request: a change batch with at least one change is required")
	}
	if len(in.GetComment()) > maxZoneComment {
		return nil, invalidInput("The comment is longer than %d characters", maxZoneComment)
	}
	var all []setChange
	records, characters := 0, 0
	for _, change := range in.GetChanges() {
		c, err := readChange(change)
		if err != nil {
			return nil, err
		}
		weight := 1
		if c.action == "UPSERT" {
			weight = 2
		}
		records += weight * max(len(c.set.GetValues()), 1)
		for _, value := range c.set.GetValues() {
			characters += weight * len(value)
		}
		all = append(all, c)
	}
	var problems []string
	if records > maxBatchRecords {
		problems = append(problems, fmt.Sprintf("Number of records limit of %d exceeded.", maxBatchRecords))
	}
	if characters > maxBatchCharacters {
		problems = append(problems, fmt.Sprintf("Number of characters limit of %d exceeded.", maxBatchCharacters))
	}
	return all, invalidBatch(problems)
}

// invalidBatch returns an error that lists all problems of a batch, or nil if there are none.
func invalidBatch(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return apierr.New(apierr.KindInvalid, "InvalidChangeBatch", "[%s]", strings.Join(problems, ", "))
}

func readChange(in *route53v1.Change) (setChange, error) {
	set := in.GetResourceRecordSet()
	c := setChange{action: in.GetAction(), set: &statev1.ResourceRecordSet{Name: set.GetName(), Type: set.GetType()}}
	if !slices.Contains([]string{"CREATE", "DELETE", "UPSERT"}, c.action) {
		return c, invalidInput("Invalid XML ; '%s' is not one of CREATE, DELETE, UPSERT", c.action)
	}
	if set == nil {
		return c, invalidInput("Invalid request: a change needs a ResourceRecordSet")
	}
	if err := c.readRouting(set); err != nil {
		return c, err
	}
	if _, ok := rdata.Type(c.set.GetType()); !ok {
		return c, invalidInput("Invalid XML ; the record type '%s' is not one of %s", c.set.GetType(), strings.Join(rdata.Types(), ", "))
	}
	name, err := rdata.Owner(c.set.GetName())
	if err != nil {
		return c, invalidBatch([]string{fmt.Sprintf("Invalid Resource Record: the name '%s': %v", c.set.GetName(), err)})
	}
	c.set.Name = name
	plain := set.Ttl != nil && len(set.GetResourceRecords().GetValues()) > 0
	half := set.Ttl != nil || set.ResourceRecords != nil
	switch {
	case set.AliasTarget != nil && half:
		return c, invalidInput(
			"Invalid request: Expected exactly one of [AliasTarget, all of [TTL, and ResourceRecords], or TrafficPolicyInstanceId], but found more than one in Change with %v",
			c)
	case set.AliasTarget != nil:
		c.set.Alias, err = readAlias(set.GetAliasTarget())
		return c, err
	case !plain:
		return c, invalidInput(
			"Invalid request: Expected exactly one of [AliasTarget, all of [TTL, and ResourceRecords], or TrafficPolicyInstanceId], but found none in Change with %v",
			c)
	case set.GetTtl() < 0 || set.GetTtl() > maxTTL:
		return c, invalidInput("Invalid XML ; the TTL %d is not from 0 to %d", set.GetTtl(), maxTTL)
	}
	c.set.Ttl = uint32(set.GetTtl())
	for _, r := range set.GetResourceRecords().GetValues() {
		c.set.Values = append(c.set.Values, r.GetValue())
	}
	if c.action == "DELETE" {
		// Do not validate the values of a DELETE. They only have to equal the stored record set, whether or
		// not that set is valid.
		return c, nil
	}
	if _, err := rdata.ParseSet(c.set.GetType(), c.set.GetValues()); err != nil {
		return c, invalidBatch([]string{fmt.Sprintf("Invalid Resource Record: 'FATAL problem: %v' in the set of %s %s",
			err, name, c.set.GetType())})
	}
	return c, nil
}

// batch holds the working state of a hosted zone while the changes of one ChangeResourceRecordSets request
// are applied.
type batch struct {
	view   *state.View
	caller service.Caller
	zone   *statev1.HostedZone
	// sets holds the current value of each changed set; nil if it was deleted.
	sets map[state.Key]*statev1.ResourceRecordSet
	// groups holds the current sets of each changed name and type, by setID.
	groups   map[string][]*statev1.ResourceRecordSet
	problems []string
	// conflicts counts the problems that other records cause, and duplicates counts those that are existing sets.
	conflicts, duplicates int
	// loadsExisting is set if the records are copies of records on AWS.
	loadsExisting bool
}

// group returns the current record sets with a name and type, sorted by their identifiers.
func (b *batch) group(name, rtype string) []*statev1.ResourceRecordSet {
	id := setID(b.zone, name, rtype)
	if group, ok := b.groups[id]; ok {
		return group
	}
	return storedGroup(b.view, b.caller, id)
}

func (b *batch) has(name, rtype string) bool { return len(b.group(name, rtype)) > 0 }

func (b *batch) get(key state.Key) *statev1.ResourceRecordSet {
	if set, ok := b.sets[key]; ok {
		return set
	}
	return b.view.Get(key).GetRrset()
}

// put applies a valid change to the record set with a key.
func (b *batch) put(key state.Key, c setChange) {
	isReplaced := func(set *statev1.ResourceRecordSet) bool { return identifierOf(set) == identifierOf(c.set) }
	group := slices.DeleteFunc(b.group(c.set.GetName(), c.set.GetType()), isReplaced)
	b.sets[key] = nil
	if c.action != "DELETE" {
		b.sets[key] = c.set
		group = append(group, c.set)
		slices.SortFunc(group, func(x, y *statev1.ResourceRecordSet) int { return strings.Compare(identifierOf(x), identifierOf(y)) })
	}
	b.groups[setID(b.zone, c.set.GetName(), c.set.GetType())] = group
}

// describeSet names a record set as AWS's errors do.
func describeSet(set *statev1.ResourceRecordSet) string {
	identifier := ""
	if set.GetRouting() != nil {
		identifier = fmt.Sprintf(", set-identifier='%s'", identifierOf(set))
	}
	return fmt.Sprintf("resource record set [name='%s', type='%s'%s]", rdata.Shown(set.GetName()), set.GetType(), identifier)
}

func (b *batch) refuse(format string, args ...any) {
	b.problems = append(b.problems, fmt.Sprintf(format, args...))
}

// conflict is like refuse, for a problem that the zone's other records cause.
func (b *batch) conflict(format string, args ...any) {
	b.conflicts++
	b.refuse(format, args...)
}

// refusal returns the error for the batch's problems. It reports a conflict only if the batch has no other problem.
func (b *batch) refusal() error {
	err := invalidBatch(b.problems)
	switch len(b.problems) {
	case b.duplicates:
		return apierr.AlreadyExists(err)
	case b.conflicts:
		return apierr.FailedPrecondition(err)
	}
	return err
}

// apply applies changes in order, then validates the result.
func (b *batch) apply(changes []setChange) error {
	touched := map[state.Key]bool{}
	for _, c := range changes {
		key := setKey(b.caller, b.zone, c.set)
		if touched[key] && c.action != "DELETE" && b.sets[key] != nil {
			b.refuse("The request contains an invalid set of changes for a resource record set '%s %s'",
				c.set.GetType(), rdata.Shown(c.set.GetName()))
			continue
		}
		touched[key] = true
		b.change(key, c)
	}
	if len(b.problems) == 0 {
		b.check(changes)
	}
	if len(b.problems) > 0 {
		return b.refusal()
	}
	return b.requireHealthChecks(changes)
}

func (b *batch) change(key state.Key, c setChange) {
	what := describeSet(c.set)
	if !rdata.Within(c.set.GetName(), b.zone.GetName()) {
		b.refuse("RRSet with DNS name %s is not permitted in zone %s", rdata.Shown(c.set.GetName()), b.zone.GetName())
		return
	}
	now := b.get(key)
	switch {
	case c.action == "CREATE" && now != nil:
		b.duplicates++
		b.conflict("Tried to create %s but it already exists", what)
	case c.action == "DELETE" && now == nil:
		b.conflict("Tried to delete %s but it was not found", what)
	case c.action == "DELETE" && !sameSet(now, c.set):
		b.conflict("Tried to delete %s but the values provided do not match the current values", what)
	case now != nil && policyOf(now) != policyOf(c.set):
		b.conflict("Tried to change the routing policy of %s: delete the record and create it again", what)
	default:
		b.put(key, c)
	}
}

// sameSet reports whether two sets are equal, regardless of the order of their values.
func sameSet(a, b *statev1.ResourceRecordSet) bool {
	return a.GetTtl() == b.GetTtl() && proto.Equal(a.GetAlias(), b.GetAlias()) &&
		proto.Equal(a.GetRouting(), b.GetRouting()) && a.GetHealthCheckId() == b.GetHealthCheckId() &&
		slices.Equal(slices.Sorted(slices.Values(a.GetValues())), slices.Sorted(slices.Values(b.GetValues())))
}

// check validates the record sets that result from the changes, at each changed name and at the zone's
// apex.
func (b *batch) check(changes []setChange) {
	apex := b.zone.GetName()
	if !b.has(apex, "SOA") {
		b.refuse("A HostedZone must contain exactly one SOA record.")
	}
	if !b.has(apex, "NS") {
		b.refuse("A HostedZone must contain at least one NS record for the zone itself.")
	}
	for _, c := range changes {
		name, rtype := c.set.GetName(), c.set.GetType()
		set := b.get(setKey(b.caller, b.zone, c.set))
		if set == nil {
			continue
		}
		b.checkRouting(set, b.group(name, rtype))
		switch {
		case rtype == "SOA" && name != apex:
			b.refuse("RRSet of type SOA with DNS name %s is not permitted in zone %s", rdata.Shown(name), apex)
		case rtype == "NS" && strings.HasPrefix(name, "*"):
			b.refuse("RRSet of type NS with DNS name %s is not permitted as a wildcard in zone %s", rdata.Shown(name), apex)
		case rtype == "CNAME" && name == apex:
			b.refuse("RRSet of type CNAME with DNS name %s is not permitted at apex in zone %s", name, apex)
		case b.has(name, "CNAME") && b.others(name):
			b.conflict(
				"RRSet of type %s with DNS name %s is not permitted as it conflicts with other records with the same DNS name in zone %s",
				rtype, rdata.Shown(name), apex)
		case set.GetAlias() != nil:
			b.checkAlias(set)
		}
	}
}

// others reports whether a DNS name has record sets of any type other than CNAME.
func (b *batch) others(name string) bool {
	return slices.ContainsFunc(rdata.Types(), func(rtype string) bool { return rtype != "CNAME" && b.has(name, rtype) })
}

// write adds the batch's changed record sets to txn, updates the zone's count of sets, and returns the
// changes to send to the name servers. An UPSERT that repeats the current values is included, so that users
// can resend a set whose last change was lost.
func (b *batch) write(txn *statev1.Txn) []*statev1.RecordChange {
	byID := func(a, b state.Key) int { return strings.Compare(a.ID, b.ID) }
	for _, key := range slices.SortedFunc(maps.Keys(b.sets), byID) {
		before, after := b.view.Get(key).GetRrset(), b.sets[key]
		switch {
		case before == nil && after == nil:
			continue
		case after == nil:
			b.zone.Rrsets--
			txn.Deletes = append(txn.Deletes, key.Proto())
		default:
			if before == nil {
				b.zone.Rrsets++
			}
			txn.Puts = append(txn.Puts, setRecord(b.caller, b.zone, after))
		}
	}
	var records []*statev1.RecordChange
	for _, id := range slices.Sorted(maps.Keys(b.groups)) {
		before := storedGroup(b.view, b.caller, id)
		after := b.groups[id]
		if all := slices.Concat(before, after); len(all) > 0 {
			records = append(records, &statev1.RecordChange{
				Name: all[0].GetName(), Type: all[0].GetType(), Before: groupSet(before), After: groupSet(after),
			})
		}
	}
	return records
}
