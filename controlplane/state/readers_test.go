package state_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Views share their tables with the entry that is being applied, but never see that entry's writes.
func TestReadersDuringApply(t *testing.T) {
	s := state.New()
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				v := s.View()
				n := 0
				for range v.All(statev1.Type_TYPE_REST_API) {
					n++
				}
				if n != int(v.Index()) {
					t.Errorf("%d records at index %d", n, v.Index())
					return
				}
				if n > 0 && v.Get(apiKey(fmt.Sprint(n))) == nil {
					t.Errorf("index %d lacks its record", n)
				}
			}
		})
	}
	for i := range 500 {
		s.Apply(uint64(i+1), []*statev1.Txn{{Puts: []*statev1.Record{put(apiKey(fmt.Sprint(i + 1)))}}})
	}
	close(done)
	readers.Wait()
}
