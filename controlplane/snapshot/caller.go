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

// daysBefore and daysAhead determine the days for which edges receive SigV4 signing keys. Past days are
// needed because a presigned URL stays valid that long (sigv4.MaxExpires). Future days let edges keep
// working without a control plane. Both count from the current day as the leader has written it into the
// state (SigningDay), or from the day on which the access key was issued if that is later.
const (
	daysBefore = 7
	daysAhead  = 7

	daySeconds     = 24 * 60 * 60
	signingService = "execute-api"
)

// callers indexes the access keys and the users and roles that own them. It finds the keys to republish
// when a key, its owner, the current day, or the set of regions changes.
type callers struct {
	day int64
	// regions counts the APIs in each region.
	regions map[string]int
	// names maps each user or role to the name under which it is published to edges.
	names map[state.Key]string
	// sources maps a user or role to its groups and managed policies.
	sources map[state.Key][]state.Key
	// users maps each IAM group or managed policy to the users and roles that it applies to.
	users map[state.Key]map[state.Key]bool
	// keys maps a user or role to the IDs of its access keys and sessions.
	keys map[state.Key]map[string]bool
	// owners maps the ID of each access key or session to its user or role.
	owners map[string]state.Key
}

func newCallers() *callers {
	return &callers{
		regions: map[string]int{}, names: map[state.Key]string{}, sources: map[state.Key][]state.Key{},
		users: map[state.Key]map[state.Key]bool{}, keys: map[state.Key]map[string]bool{}, owners: map[string]state.Key{},
	}
}

// touchedCallers holds the principals and keys that the changes may affect.
type touchedCallers struct {
	// principals are users and roles. The value is true if the record itself
	// changed, which affects the user's or role's keys too.
	principals map[state.Key]bool
	keys       map[string]bool
	// all is true if every key is affected, because the day or the set of regions changed.
	all bool
}

// changed adds the principals and keys that the change of one record affects.
func (t *touchedCallers) changed(c *callers, k state.Key) {
	switch k.Type {
	case statev1.Type_TYPE_USER, statev1.Type_TYPE_ROLE:
		t.principals[k] = true
	case statev1.Type_TYPE_MANAGED_POLICY, statev1.Type_TYPE_GROUP:
		for p := range c.users[k] {
			if !t.principals[p] {
				t.principals[p] = false
			}
		}
	case statev1.Type_TYPE_ACCESS_KEY, statev1.Type_TYPE_SESSION:
		t.keys[k.ID] = true
	case statev1.Type_TYPE_SIGNING_DAY:
		t.all = true
	}
}

// callersOf republishes the users, roles and access keys that t lists as affected by a change.
func (b *Builder) callersOf(v *state.View, t *touchedCallers) {
	c := b.callers
	c.day = v.Get(identity.SigningDayKey()).GetSigningDay().GetDay()
	// Remove outdated resources before publishing new ones. A renamed user or role keeps its resource name,
	// so removing the old record's resource last would delete the new one.
	for k := range t.principals {
		b.withdraw(v, k)
	}
	for k, other := range t.principals {
		b.principal(v, k)
		if other {
			for id := range c.keys[k] {
				t.keys[id] = true
			}
		}
	}
	if t.all || b.otherRegions {
		for _, kind := range []statev1.Type{statev1.Type_TYPE_ACCESS_KEY, statev1.Type_TYPE_SESSION} {
			for r := range v.All(kind) {
				t.keys[r.GetKey().GetId()] = true
			}
		}
	}
	b.otherRegions = false
	regions := slices.Sorted(maps.Keys(c.regions))
	for id := range t.keys {
		b.accessKey(v, id, regions)
	}
}

// counted adjusts the number of APIs in a region.
func (b *Builder) counted(region string, by int) {
	n := b.callers.regions
	if n[region] += by; n[region] == 0 {
		delete(n, region)
	}
	b.otherRegions = b.otherRegions || n[region] == 0 || n[region] == 1 && by > 0
}

func principalName(id string) string { return "principal/" + id }

// holderOf returns the user or role stored in a record, and its unique ID. The ID is empty if the record
// holds neither.
func holderOf(r *statev1.Record) (*identity.Holder, string) {
	h := &identity.Holder{Account: r.GetKey().GetAccount(), User: r.GetUser(), Role: r.GetRole()}
	if h.Role != nil {
		return h, h.Role.GetId()
	}
	return h, h.User.GetId()
}

// withdraw removes the resource of a user or role that was deleted or replaced. A principal that was
// deleted and created again has a new ID.
func (b *Builder) withdraw(v *state.View, k state.Key) {
	c := b.callers
	for _, from := range c.sources[k] {
		delete(c.users[from], k)
		if len(c.users[from]) == 0 {
			delete(c.users, from)
		}
	}
	delete(c.sources, k)
	_, id := holderOf(v.Get(k))
	if old := c.names[k]; old != "" && old != principalName(id) {
		b.Offer(old, "", nil)
		delete(c.names, k)
	}
}

// principal publishes the resource with the policies of a user or role.
func (b *Builder) principal(v *state.View, k state.Key) {
	h, id := holderOf(v.Get(k))
	if id == "" {
		return
	}
	c, policies := b.callers, h.Policies(v)
	c.sources[k] = policies.Sources
	for _, from := range policies.Sources {
		if c.users[from] == nil {
			c.users[from] = map[state.Key]bool{}
		}
		c.users[from][k] = true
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
	c.names[k] = principalName(id)
	b.Offer(c.names[k], "", m)
}

// accessKey publishes the resource for a valid access key, long-term or temporary, and removes that of an
// invalid key.
func (b *Builder) accessKey(v *state.View, id string, regions []string) {
	b.own(v, id)
	m := b.keyMessage(v, id, regions)
	if m == nil {
		// Pass a literal nil, because a nil *AccessKey would be a non-nil proto.Message.
		b.Offer("key/"+id, "", nil)
		return
	}
	b.Offer("key/"+id, "", m)
}

// own updates the indexes that map an access key to its user or role, and back.
func (b *Builder) own(v *state.View, id string) {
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

// keyMessage returns an access key with its signing keys, or nil if the key is not valid.
func (b *Builder) keyMessage(v *state.View, id string, regions []string) *edgev1.AccessKey {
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
	first, last := max(today-daysBefore, identity.DayOf(h.IssuedAt)-1), today+daysAhead
	m.FirstDay = int32(first)
	if s := h.Session; s != nil {
		m.Session = sessionMessage(s)
		last = min(last, s.GetExpiresAt()/daySeconds)
	}
	for _, region := range regions {
		m.SigningKeys = append(m.SigningKeys, signingKeys(secret, region, first, last))
	}
	return m
}

func sessionMessage(s *statev1.Session) *edgev1.AccessSession {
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

// signingKeys derives the signing keys of one region for the days from first to last.
func signingKeys(secret, region string, first, last int64) *edgev1.SigningKeys {
	m := &edgev1.SigningKeys{Region: region}
	for day := first; day <= last; day++ {
		date := time.Unix(day*daySeconds, 0).UTC().Format("20060102")
		key := sigv4.DeriveKey(secret, date, region, signingService)
		m.Keys = append(m.Keys, key[:]...)
	}
	return m
}
