package existing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/display/wording"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// Config configures Load.
type Config struct {
	service.Config
	// Register creates EC2, Route 53, ACM, IAM, Lambda and SSM with a configuration, and registers them.
	Register func(grpc.ServiceRegistrar, service.Config)
}

// A description is a decoded resource. It implements the steps that it needs. All resources are created before any is
// linked, because groups, routes and zones refer to each other.
type (
	creator interface {
		create(l *loader, it *item) error
	}
	linker interface {
		link(l *loader, it *item) error
	}
	// keyed is implemented by the resources outside of EC2.
	keyed interface {
		recordKey(it *item) state.Key
	}
)

// loader is one call of Load in progress.
type loader struct {
	*inventory
	*draft
	ctx  context.Context
	cfg  service.Config
	conn grpc.ClientConnInterface
	ec2  ec2v1.EC2Client
	byID map[*kind]map[string]*item
	// present holds the places of the EC2 resources that the cluster had before, by ID.
	present map[string]Place
	created map[*item]bool
	// vpcParts maps the ID of each VPC to the IDs of its described default resources, by their prefix.
	vpcParts map[string]ids
	// serviceLists maps the IDs of AWS's prefix lists to the names of their services.
	serviceLists map[string]string
	// remarks holds the notes about single resources.
	remarks  map[*kind][]string
	response *adminv1.LoadExistingResponse
}

// Load creates the described resources that the cluster does not have yet. It must run on the leader.
func Load(ctx context.Context, cfg Config, req *adminv1.LoadExistingRequest) (*adminv1.LoadExistingResponse, error) {
	all, err := parse(req.GetFiles())
	if err != nil {
		return nil, apierr.BadRequest("%v", err)
	}
	caller := service.CallerOf(ctx)
	fallback := Place{req.GetDefaultAccount(), req.GetDefaultRegion()}.or(all.trustedPlace())
	all.locate(fallback.or(Place{caller.Account, caller.Region}), req.GetDefaultAccount())
	all.merge()
	base, err := service.ReadView(ctx, cfg.Config)
	if err != nil {
		return nil, err
	}
	l, err := newLoader(ctx, cfg, all, base)
	if err != nil {
		return nil, err
	}
	if err := l.run(); err != nil {
		return nil, err
	}
	l.response.Notes = l.allNotes()
	if l.response.Index, err = l.commit(ctx, cfg.Config); err != nil {
		return nil, err
	}
	service.SetVersionHeader(ctx, l.response.GetIndex())
	return l.response, nil
}

func newLoader(ctx context.Context, cfg Config, all *inventory, base *state.View) (*loader, error) {
	d, err := newDraft(base)
	if err != nil {
		return nil, err
	}
	l := &loader{
		inventory: all,
		draft:     d,
		ctx:       ctx,
		cfg:       service.Config{Cluster: d, Keyring: cfg.Keyring, Logger: cfg.Logger, Existing: &service.Existing{}}.WithDefaults(),
		byID:      map[*kind]map[string]*item{},
		present:   placesOfEC2Resources(base),
		created:   map[*item]bool{},
		remarks:   map[*kind][]string{},
		response:  &adminv1.LoadExistingResponse{},
	}
	server := rpc.New(rpc.Config{Validate: constraint.Validate, Logger: l.cfg.Logger})
	cfg.Register(server, l.cfg)
	l.conn = server.Conn()
	l.ec2 = ec2v1.NewEC2Client(l.conn)
	for k, items := range all.items {
		l.byID[k] = map[string]*item{}
		for _, it := range items {
			l.byID[k][it.id] = it
		}
	}
	l.vpcParts = l.findVPCParts()
	l.serviceLists = l.findServiceLists()
	return l, nil
}

func (l *loader) run() error {
	for _, k := range kinds {
		for _, it := range l.items[k] {
			if err := l.judge(it, l.create(it)); err != nil {
				return err
			}
		}
	}
	for _, k := range kinds {
		for _, it := range l.items[k] {
			if d, ok := it.decoded.(linker); ok && l.created[it] {
				if err := l.tolerate(it, d.link(l, it)); err != nil {
					return refusal(it, err)
				}
			}
		}
	}
	for _, it := range l.items[vpcs] {
		if l.created[it] {
			if err := l.markMissingParts(it); err != nil {
				return err
			}
		}
	}
	return l.ctx.Err()
}

// tolerate turns the refusal of a part of an exported resource into a note. If the resource is an ACL or a route table, it
// then decides no hop.
func (l *loader) tolerate(it *item, err error) error {
	if err == nil || !it.isExported() {
		return err
	}
	l.remark(it, "was loaded only in part: %s", messageOf(err))
	if it.kind == networkACLs || it.kind == routeTables {
		return l.markIncomplete(it, "a part of "+it.id+" could not be loaded")
	}
	return nil
}

func (l *loader) create(it *item) error {
	if err := l.ctx.Err(); err != nil {
		return err
	}
	if l.isPresent(it) {
		l.response.Unchanged++
		l.count(it)
		return nil
	}
	if d, ok := it.decoded.(creator); ok {
		if err := l.attempt(func() error { return d.create(l, it) }); err != nil {
			return err
		}
	}
	l.created[it] = true
	l.count(it)
	return nil
}

func (l *loader) isPresent(it *item) bool {
	if d, ok := it.decoded.(keyed); ok {
		return l.base.Get(d.recordKey(it)) != nil
	}
	at, isPresent := l.present[it.id]
	if !isPresent || it.kind.ec2 == nil {
		return false
	}
	it.place = at
	return true
}

func (l *loader) count(it *item) {
	if it.kind.isDetail {
		return
	}
	noun := it.kind.noun
	if trustedAccount(it) != "" {
		noun = crossAccountRole
	}
	for _, c := range l.response.Counts {
		if c.GetKind() == noun && it.place == (Place{c.GetAccount(), c.GetRegion()}) {
			c.Count++
			return
		}
	}
	first := &adminv1.ExistingCount{Account: it.place.Account, Region: it.place.Region, Kind: noun, Count: 1}
	l.response.Counts = append(l.response.Counts, first)
}

// errOmitted is returned for a resource whose absence needs no note, such as a deleted one.
var errOmitted = errors.New("omitted")

// skip returns the error for a valid resource that cannot be loaded.
func skip(format string, args ...any) error { return apierr.Unsupported(format, args...) }

// isUnavailable reports whether an operation has failed because Postern lacks a feature, or the files lack a resource.
func isUnavailable(err error) bool {
	if err == nil {
		return false
	}
	kind := apierr.FromGRPC(err).Kind
	return kind == apierr.KindNotFound || kind == apierr.KindUnsupported
}

// judge turns the failure to create a resource into a note, or into the error that ends the load.
func (l *loader) judge(it *item, err error) error {
	switch {
	case l.ctx.Err() != nil:
		return l.ctx.Err()
	case err == nil || errors.Is(err, errOmitted):
		return nil
	case isUnavailable(err) || it.kind.isLenient || it.isExported():
		l.remark(it, "was not loaded: %s", messageOf(err))
		return nil
	}
	return refusal(it, err)
}

func messageOf(err error) string { return wording.Quoted(apierr.FromGRPC(err).Message) }

func refusal(it *item, err error) error { return apierr.BadRequest("%s: %s", it, messageOf(err)) }

func (l *loader) remark(it *item, format string, args ...any) {
	text := strings.TrimSuffix(it.String()+" "+fmt.Sprintf(format, args...), ".") + "."
	l.remarks[it.kind] = append(l.remarks[it.kind], text)
}

// maxRemarks limits the notes about each kind.
const maxRemarks = 5

func (l *loader) allNotes() []string {
	notes := slices.Clone(l.notes)
	for _, k := range kinds {
		remarks := l.remarks[k]
		notes = append(notes, remarks[:min(len(remarks), maxRemarks)]...)
		if more := len(remarks) - maxRemarks; more > 0 {
			notes = append(notes, fmt.Sprintf("There are more notes about %s.", wording.Counted(more, k.noun)))
		}
	}
	return append(notes, l.notesAboutDetails()...)
}

// ids holds the IDs that an operation assigns, as service.Existing does.
type ids = map[string][]string

// as returns the context for one operation, which runs in a place and assigns the given IDs.
func (l *loader) as(at Place, given ids) context.Context {
	l.cfg.Existing.IDs = given
	md := metadata.MD{envelope.Account: {at.Account}, envelope.Region: {cmp.Or(at.Region, envelope.DefaultRegion)}}
	return metadata.NewOutgoingContext(l.ctx, md)
}

// described returns the description of a resource, or nil if no file has one.
func described[T any](l *loader, k *kind, id string) *T {
	if it := l.byID[k][id]; it != nil {
		return it.decoded.(*T)
	}
	return nil
}

// nonEmpty returns a pointer to s, or nil if s is empty.
func nonEmpty[S ~string](s S) *string {
	if s == "" {
		return nil
	}
	return new(string(s))
}
