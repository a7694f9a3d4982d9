package service

import (
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Decided is the former name of NewDecision, which the EC2 service and the emulator still use.
func Decided[A proto.Message](txn *statev1.Txn, answer A, warnings ...string) *Decision[A] {
	return NewDecision(txn, answer, warnings...)
}

// On is the former name of WithRecord, which the emulator still uses.
func On[A proto.Message](
	find Finder, name string, decide func(v *state.View, c Caller, r *statev1.Record) (*Decision[A], error),
) Decide[A] {
	return WithRecord(find, name, decide)
}
