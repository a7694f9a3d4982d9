package ec2

import (
	"fmt"
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The range is used up to its last address, and the search for a free address then terminates.
func TestPublicAddresses(t *testing.T) {
	address := func(i int) *statev1.Record {
		id := fmt.Sprintf("eipalloc-%017x", i)
		return &statev1.Record{
			Key: state.Key{Type: statev1.Type_TYPE_ADDRESS, ID: id}.Proto(),
			Value: &statev1.Record_Address{Address: &ec2v1.Address{
				AllocationId: &id, PublicIp: new(fmt.Sprintf("198.%d.%d.%d", 18+i>>16, i>>8&255, i&255)),
			}},
		}
	}
	store := state.New()
	txn := &statev1.Txn{}
	for i := range publicAddresses - 1 {
		txn.Puts = append(txn.Puts, address(i))
	}
	store.Apply(1, []*statev1.Txn{txn})
	if a, ok := publicAddress(store.View(), "eipalloc-1"); !ok || a.String() != "198.19.255.255" {
		t.Errorf("the last address: %v, %v", a, ok)
	}
	store.Apply(2, []*statev1.Txn{{Puts: []*statev1.Record{address(publicAddresses - 1)}}})
	if a, ok := publicAddress(store.View(), "eipalloc-1"); ok {
		t.Errorf("one more address: %v", a)
	}
}
