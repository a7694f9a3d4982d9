package condition

import (
	"fmt"
	"strconv"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Version is what is known about the version of a member.
type Version struct {
	// Number is the member's version if IsCurrent is set. Otherwise it is the last known version, or 0 if there is none.
	Number    uint64 `json:"number,omitempty"`
	IsCurrent bool   `json:"current"`
	// AgeMs is the age of a last known version, or 0 if the age is unknown.
	AgeMs int64 `json:"age_ms,omitempty"`
}

func lastKnown(last *adminv1.LastKnown) Version {
	return Version{Number: last.GetVersion(), AgeMs: last.GetAgeMs()}
}

// String returns a string such as "42", "unknown" or "unknown (was 42, 5s ago)".
func (v Version) String() string {
	switch {
	case v.IsCurrent:
		return strconv.FormatUint(v.Number, 10)
	case v.Number == 0:
		return "unknown"
	}
	return "unknown (" + v.Last() + ")"
}

// Last describes the last known version, as in "was 42, 5s ago". It returns "" if there is none.
func (v Version) Last() string {
	switch {
	case v.IsCurrent || v.Number == 0:
		return ""
	case v.AgeMs == 0:
		return fmt.Sprintf("was %d", v.Number)
	}
	age := time.Duration(v.AgeMs) * time.Millisecond
	return fmt.Sprintf("was %d, %v ago", v.Number, max(age.Round(time.Second), time.Second))
}

// Behind returns the number of versions by which the member is known to be behind.
func (v Version) Behind(newest uint64) uint64 {
	if !v.IsCurrent || v.Number >= newest {
		return 0
	}
	return newest - v.Number
}

// Lag formats the result of Behind for a table.
func (v Version) Lag(newest uint64) string {
	switch {
	case !v.IsCurrent:
		return "unknown"
	case v.Behind(newest) == 0:
		return "-"
	}
	return strconv.FormatUint(v.Behind(newest), 10)
}

// older returns the version that two places of one process have both reached.
func older(a, b Version) Version {
	return Version{Number: min(a.Number, b.Number), IsCurrent: a.IsCurrent && b.IsCurrent, AgeMs: max(a.AgeMs, b.AgeMs)}
}
