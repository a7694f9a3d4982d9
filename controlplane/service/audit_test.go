package service

import (
	"strings"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Hashers are shared, so they must not retain the memory that one large value needed.
func TestHashersStaySmall(t *testing.T) {
	h := &hasher{}
	for _, size := range []int{10, 2 * maxHashBuffer, 10} {
		model := &apigatewayv1.Model{Schema: new(strings.Repeat("x", size))}
		if len(h.hash(&statev1.Record{Value: &statev1.Record_Model{Model: model}})) == 0 {
			t.Errorf("no hash of %d bytes", size)
		}
		if cap(h.buffer) > maxHashBuffer || h.record.Value != nil {
			t.Errorf("after %d bytes, a hasher keeps %d, and the value %v", size, cap(h.buffer), h.record.Value != nil)
		}
	}
}
