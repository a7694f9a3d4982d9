package existing

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// draft is a private copy of the state. It implements service.Cluster for one goroutine.
type draft struct {
	base, view *state.View
	// changed lists the keys of the written and deleted records, in the order of their first change.
	changed   []state.Key
	isChanged map[state.Key]bool
}

// newDraft returns a draft in which changes take no time to propagate, because the resources have long existed.
func newDraft(base *state.View) (*draft, error) {
	settings := proto.CloneOf(base.Settings())
	settings.DnsProfile = "instant"
	settings.CustomDnsProfile = nil
	view, err := base.WithTxnApplied(&statev1.Txn{Puts: []*statev1.Record{state.NewRecord(state.SettingsKey(), settings)}})
	return &draft{base: base, view: view, isChanged: map[state.Key]bool{}}, err
}

func (d *draft) ReadView(context.Context) (*state.View, error) { return d.view, nil }

func (d *draft) WriteView(context.Context) (*state.View, func(context.Context) context.Context, error) {
	return d.view, nil, nil
}

func (d *draft) StaleView() *state.View { return d.view }

func (d *draft) WaitIndex(context.Context, uint64) (*state.View, error) { return d.view, nil }

func (d *draft) Propose(_ context.Context, txn *statev1.Txn) (state.Result, error) {
	err := d.apply(txn)
	return state.Result{Index: d.view.Index()}, err
}

func (d *draft) apply(txn *statev1.Txn) error {
	view, err := d.view.WithTxnApplied(&statev1.Txn{Puts: txn.GetPuts(), Deletes: txn.GetDeletes()})
	if err != nil {
		return err
	}
	d.view = view
	for _, r := range txn.GetPuts() {
		d.markChanged(state.KeyOf(r.GetKey()))
	}
	for _, key := range txn.GetDeletes() {
		d.markChanged(state.KeyOf(key))
	}
	return nil
}

func (d *draft) markChanged(key state.Key) {
	if !d.isChanged[key] {
		d.isChanged[key] = true
		d.changed = append(d.changed, key)
	}
}

func (d *draft) put(key state.Key, value proto.Message) error {
	return d.apply(&statev1.Txn{Puts: []*statev1.Record{state.NewRecord(key, value)}})
}

// attempt undoes the changes of a step that fails.
func (d *draft) attempt(step func() error) error {
	view, kept := d.view, len(d.changed)
	err := step()
	if err != nil {
		for _, key := range d.changed[kept:] {
			delete(d.isChanged, key)
		}
		d.view = view
		d.changed = d.changed[:kept]
	}
	return err
}

// edit changes a record in a way that no operation offers.
func (d *draft) edit(key state.Key, change func(*statev1.Record)) error {
	before := d.view.Get(key)
	if before == nil {
		return fmt.Errorf("the %s %s was not created", state.TypeName(key.Type), key.ID)
	}
	after := proto.CloneOf(before)
	change(after)
	return d.apply(&statev1.Txn{Puts: []*statev1.Record{after}})
}

// maxTxnBytes is half of the cluster's limit. One transaction holds tens of thousands of rules of security groups.
const maxTxnBytes = 8 << 20

// commit writes the changes to the cluster, and returns their version. It fails if one of the changed records is no
// longer as in the base.
func (d *draft) commit(ctx context.Context, cfg service.Config) (index uint64, err error) {
	index = d.base.Index()
	for rest := d.changed; len(rest) > 0 && err == nil; {
		var txn *statev1.Txn
		txn, rest = d.nextTxn(rest)
		index, err = service.Commit(ctx, cfg, func(*state.View) (*statev1.Txn, error) { return proto.CloneOf(txn), nil })
	}
	return index, err
}

func (d *draft) nextTxn(keys []state.Key) (txn *statev1.Txn, rest []state.Key) {
	txn = &statev1.Txn{}
	for size := 0; len(keys) > 0 && size < maxTxnBytes; keys = keys[1:] {
		guard := &statev1.Guard{Key: keys[0].Proto(), ModifyIndex: d.base.Get(keys[0]).GetModifyIndex()}
		txn.Guards = append(txn.Guards, guard)
		r := d.view.Get(keys[0])
		if r == nil {
			txn.Deletes = append(txn.Deletes, guard.GetKey())
		} else {
			txn.Puts = append(txn.Puts, &statev1.Record{Key: r.GetKey(), Value: r.GetValue()})
		}
		size += proto.Size(guard) + proto.Size(r)
	}
	return txn, keys
}
