package snapshot

import (
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/sigv4"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// signingKeyDaysBefore and signingKeyDaysAhead determine the days for which edges receive SigV4 signing keys. Past days are
// needed because a presigned URL stays valid that long (sigv4.MaxExpires). Future days let edges keep
// working without a control plane. Both count from the current day as the leader has written it into the
// state (SigningDay), or from the day on which the access key was issued if that is later.
const (
	signingKeyDaysBefore = 7
	signingKeyDaysAhead  = 7

	daySeconds     = 24 * 60 * 60
	signingService = "execute-api"
)

// callerIndex indexes the access keys and the users and roles that own them. It finds the keys to republish
// when a key, its owner, the current day, or the set of regions changes.
type callerIndex struct {
	day int64
	// regions counts the APIs in each region.
	regions map[string]int
	// names maps each user or role to the name under which it is published to edges.
	names map[state.Key]string
	// policySources maps a user or role to its groups and managed policies.
	policySources map[state.Key][]state.Key
	// principalsBySource maps each IAM group or managed policy to the users and roles that it applies to.
	principalsBySource map[state.Key]map[state.Key]bool
	// keys maps a user or role to the IDs of its access keys and sessions.
	keys map[state.Key]map[string]bool
	// owners maps the ID of each access key or session to its user or role.
	owners map[string]state.Key
}

func newCallerIndex() *callerIndex {
	return &callerIndex{
		regions: map[string]int{}, names: map[state.Key]string{}, policySources: map[state.Key][]state.Key{},
		principalsBySource: map[state.Key]map[state.Key]bool{}, keys: map[state.Key]map[string]bool{}, owners: map[string]state.Key{},
	}
}

// affectedCallers holds the principals and keys that the changes may affect.
type affectedCallers struct {
	// principals are users and roles. The value is true if the record itself
	// changed, which affects the user's or role's keys too.
	principals map[state.Key]bool
	keys       map[string]bool
	// allKeys is true if every key is affected, because the day or the set of regions changed.
	allKeys bool
}

// addAffectedBy adds the principals and keys that the change of one record affects.
func (t *affectedCallers) addAffectedBy(c *callerIndex, k state.Key) {
	switch k.Type {
	case statev1.Type_TYPE_USER, statev1.Type_TYPE_ROLE:
		t.principals[k] = true
	case statev1.Type_TYPE_MANAGED_POLICY, statev1.Type_TYPE_GROUP:
		for p := range c.principalsBySource[k] {
			if !t.principals[p] {
				t.principals[p] = false
			}
		}
	case statev1.Type_TYPE_ACCESS_KEY, statev1.Type_TYPE_SESSION:
		t.keys[k.ID] = true
	case statev1.Type_TYPE_SIGNING_DAY:
		t.allKeys = true
	}
}

// updateAffectedCallers republishes the users, roles and access keys that t lists as affected by a change.
func (b *Builder) updateAffectedCallers(v *state.View, t *affectedCallers) {
	c := b.callers
	c.day = v.Get(identity.SigningDayKey()).GetSigningDay().GetDay()
	// Remove outdated resources before publishing new ones. A renamed user or role keeps its resource name,
	// so removing the old record's resource last would delete the new one.
	for k := range t.principals {
		b.removeStalePrincipal(v, k)
	}
	for k, other := range t.principals {
		b.updatePrincipalResource(v, k)
		if other {
			for id := range c.keys[k] {
				t.keys[id] = true
			}
		}
	}
	if t.allKeys || b.regionsChanged {
		for _, kind := range []statev1.Type{statev1.Type_TYPE_ACCESS_KEY, statev1.Type_TYPE_SESSION} {
			for r := range v.All(kind) {
				t.keys[r.GetKey().GetId()] = true
			}
		}
	}
	b.regionsChanged = false
	regions := slices.Sorted(maps.Keys(c.regions))
	for id := range t.keys {
		b.updateAccessKeyResource(v, id, regions)
	}
}

// adjustRegionAPICount adjusts the number of APIs in a region.
func (b *Builder) adjustRegionAPICount(region string, by int) {
	n := b.callers.regions
	if n[region] += by; n[region] == 0 {
		delete(n, region)
	}
	b.regionsChanged = b.regionsChanged || n[region] == 0 || n[region] == 1 && by > 0
}

func principalResourceName(id string) string { return "principal/" + id }

// principalOfRecord returns the user or role stored in a record, and its unique ID. The ID is empty if the record
// holds neither.
func principalOfRecord(r *statev1.Record) (*identity.Holder, string) {
	h := &identity.Holder{Account: r.GetKey().GetAccount(), User: r.GetUser(), Role: r.GetRole()}
	if h.Role != nil {
		return h, h.Role.GetId()
	}
	return h, h.User.GetId()
}

// removeStalePrincipal removes the resource of a user or role that was deleted or replaced. A principal that was
// deleted and created again has a new ID.
func (b *Builder) removeStalePrincipal(v *state.View, k state.Key) {
	c := b.callers
	for _, from := range c.policySources[k] {
		delete(c.principalsBySource[from], k)
		if len(c.principalsBySource[from]) == 0 {
			delete(c.principalsBySource, from)
		}
	}
	delete(c.policySources, k)
	_, id := principalOfRecord(v.Get(k))
	if old := c.names[k]; old != "" && old != principalResourceName(id) {
		b.SetResource(old, "", nil)
		delete(c.names, k)
	}
}

// updatePrincipalResource publishes the resource with the policies of a user or role.
func (b *Builder) updatePrincipalResource(v *state.View, k state.Key) {
	h, id := principalOfRecord(v.Get(k))
	if id == "" {
		return
	}
	c, policies := b.callers, h.Policies(v)
	c.policySources[k] = policies.Sources
	for _, from := range policies.Sources {
		if c.principalsBySource[from] == nil {
			c.principalsBySource[from] = map[state.Key]bool{}
		}
		c.principalsBySource[from][k] = true
	}
	m := &edgev1.Principal{Id: id}
	for _, p := range policies.Granting {
		m.Policies = append(m.Policies, &edgev1.NamedPolicy{Name: p.Name, Document: p.Document})
	}
	if p := policies.Boundary; p != nil {
		// If the permissions boundary policy no longer exists, its document is empty. Edges reject an empty
		// document, so the boundary then allows nothing.
		m.Boundary = &edgev1.NamedPolicy{Name: p.Name, Document: p.Document}
	}
	c.names[k] = principalResourceName(id)
	b.SetResource(c.names[k], "", m)
}

// updateAccessKeyResource publishes the resource for a valid access key, long-term or temporary, and removes that of an
// invalid key.
func (b *Builder) updateAccessKeyResource(v *state.View, id string, regions []string) {
	b.indexKeyOwner(v, id)
	m := b.buildAccessKey(v, id, regions)
	if m == nil {
		// Pass a literal nil, because a nil *AccessKey would be a non-nil proto.Message.
		b.SetResource("key/"+id, "", nil)
		return
	}
	b.SetResource("key/"+id, "", m)
}

// indexKeyOwner updates the indexes that map an access key to its user or role, and back.
func (b *Builder) indexKeyOwner(v *state.View, id string) {
	c := b.callers
	if old, ok := c.owners[id]; ok {
		delete(c.keys[old], id)
		if len(c.keys[old]) == 0 {
			delete(c.keys, old)
		}
		delete(c.owners, id)
	}
	k, s := v.Get(identity.AccessKeyKey(id)).GetAccessKey(), v.Get(identity.SessionKey(id)).GetSession()
	var owner state.Key
	switch {
	case k.GetUser() != "":
		owner = identity.NamedKey(statev1.Type_TYPE_USER, k.GetAccount(), k.GetUser())
	case s.GetUser() != "":
		owner = identity.NamedKey(statev1.Type_TYPE_USER, s.GetAccount(), s.GetUser())
	case s.GetRole() != "":
		owner = identity.NamedKey(statev1.Type_TYPE_ROLE, s.GetAccount(), s.GetRole())
	default:
		return
	}
	if c.keys[owner] == nil {
		c.keys[owner] = map[string]bool{}
	}
	c.keys[owner][id], c.owners[id] = true, owner
}

// buildAccessKey returns an access key with its signing keys, or nil if the key is not valid.
func (b *Builder) buildAccessKey(v *state.View, id string, regions []string) *edgev1.AccessKey {
	if b.cfg.Keyring == nil {
		return nil
	}
	// Pass the zero time, so that Find treats no session as expired. Expiry is checked below, against the
	// day in the replicated state.
	h, status := identity.Find(v, id, time.Time{})
	if status != identity.Active {
		return nil
	}
	today := max(b.callers.day, identity.DayOf(h.IssuedAt))
	if s := h.Session; s != nil && s.GetExpiresAt() <= today*daySeconds {
		return nil
	}
	secret, err := identity.Open(b.cfg.Keyring, h.Account, id, h.Sealed)
	if err != nil {
		b.cfg.Logger.Warn("can't decrypt the secret of an access key; edges will refuse the key", "access_key_id", id, "error", err)
		return nil
	}
	if h.IsAnyone() {
		// The default user of a cluster without authentication has no stored record, so edges cannot look
		// up its policies. Send it as the root user instead.
		h.User = nil
	}
	p := h.Principal()
	m := &edgev1.AccessKey{
		Id: id, Account: h.Account, Type: string(p.Type), UserId: p.UserID, UserName: p.UserName,
		Arn: p.ARN, RoleArn: p.RoleARN, Tags: p.Tags,
	}
	switch {
	case h.Role != nil:
		m.PrincipalId = h.Role.GetId()
	case h.User != nil:
		m.PrincipalId = h.User.GetId()
	}
	// Skip the days before the access key was issued, because no request was signed then. Include one extra
	// day for clients whose clocks are slow.
	first, last := max(today-signingKeyDaysBefore, identity.DayOf(h.IssuedAt)-1), today+signingKeyDaysAhead
	m.FirstDay = int32(first)
	if s := h.Session; s != nil {
		m.Session = buildSession(s)
		last = min(last, s.GetExpiresAt()/daySeconds)
	}
	for _, region := range regions {
		m.SigningKeys = append(m.SigningKeys, deriveSigningKeys(secret, region, first, last))
	}
	return m
}

func buildSession(s *statev1.Session) *edgev1.AccessSession {
	m := &edgev1.AccessSession{
		TokenHash: s.GetTokenHash(), IssuedAt: s.GetCreatedAt(), ExpiresAt: s.GetExpiresAt(), SourceIdentity: s.GetSourceIdentity(),
		MfaAt: s.GetMfaAt(),
	}
	managed := len(s.GetPolicies()) - len(s.GetPolicyArns())
	for i, document := range s.GetPolicies() {
		p := &edgev1.NamedPolicy{Name: "inline", Document: document}
		if i >= managed {
			p.Name = s.GetPolicyArns()[i-managed]
		}
		m.Policies = append(m.Policies, p)
	}
	return m
}

// deriveSigningKeys derives the signing keys of one region for the days from first to last.
func deriveSigningKeys(secret, region string, first, last int64) *edgev1.SigningKeys {
	m := &edgev1.SigningKeys{Region: region}
	for day := first; day <= last; day++ {
		date := time.Unix(day*daySeconds, 0).UTC().Format("20060102")
		key := sigv4.DeriveKey(secret, date, region, signingService)
		m.Keys = append(m.Keys, key[:]...)
	}
	return m
}
