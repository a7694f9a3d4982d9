package execution

import (
	"fmt"
	"strconv"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Latest is the qualifier of a function's unpublished version.
const Latest = "$LATEST"

// VersionID returns the record ID of a version of a function or layer. IDs sort by version.
func VersionID(name string, version int64) string { return fmt.Sprintf("%s:%010d", name, version) }

// Version returns the record of the version that a qualifier names, or nil if there is none. The qualifier
// is a version number or an alias. For $LATEST or an empty qualifier, Version returns the function's record.
func Version(v *state.View, function *statev1.Record, qualifier string) *statev1.Record {
	for _, alias := range function.GetFunction().GetAliases() {
		if alias.GetName() == qualifier {
			qualifier = alias.GetFunctionVersion()
			break
		}
	}
	if qualifier == "" || qualifier == Latest {
		return function
	}
	number, err := strconv.ParseInt(qualifier, 10, 64)
	if err != nil {
		return nil
	}
	key := state.KeyOf(function.GetKey())
	key.Type = statev1.Type_TYPE_FUNCTION_VERSION
	key.ID = VersionID(key.ID, number)
	return v.Get(key)
}
