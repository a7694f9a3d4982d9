package identity

import (
	"time"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// SigningDayKey is the key of the record that holds the current day, for which
// edges get signing keys.
func SigningDayKey() state.Key { return state.Key{Type: statev1.Type_TYPE_SIGNING_DAY, ID: "day"} }

// DayOf returns the number of days from 1970-01-01 UTC to t. The record at SigningDayKey stores the current
// day in this form.
func DayOf(t time.Time) int64 { return t.Unix() / 86400 }
