package console

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// strictSupervisor has the active fault 2. Like the real supervisor, it refuses to clear a fault that is not active.
type strictSupervisor struct {
	cleared []string
}

func (s *strictSupervisor) Call(_ context.Context, method, _ string, in, out any) error {
	if method == http.MethodGet {
		return json.Unmarshal([]byte(`{"faults": [{"id": "2", "fault": "links n1 n2 blackhole"}]}`), out)
	}
	if unwanted, _ := in.(supervision.Unwanted); slices.Equal(unwanted.IDs, []string{"2"}) {
		s.cleared = unwanted.IDs
		return nil
	}
	return errors.New("refused")
}

func (*strictSupervisor) Dir() string { return "cluster" }

func (*strictSupervisor) DirFlag() string { return "" }

func TestClearingIgnoresEndedFaults(t *testing.T) {
	for command, want := range map[string]struct {
		fails   bool
		cleared []string
	}{
		"cluster kill n2": {fails: true},
		"fault clear 1":   {},
		"fault clear 1 2": {cleared: []string{"2"}},
	} {
		s := &strictSupervisor{}
		v := &visit{Console: New(Config{Supervisor: s}), admin: adminv1.NewAdminClient(withPlaces()), ctx: t.Context()}
		err := v.carryOut(strings.Fields(command), &done{})
		if (err != nil) != want.fails || !slices.Equal(s.cleared, want.cleared) {
			t.Errorf("%s: got the error %v and cleared %v, want %+v", command, err, s.cleared, want)
		}
	}
}
