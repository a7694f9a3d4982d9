package execution

import (
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/lambda"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ByARN returns the record of the function or version that an ARN names, or nil if there is none.
func ByARN(v *state.View, arn string) *statev1.Record {
	function := v.Get(KeyOf(arn))
	if function == nil {
		return nil
	}
	_, qualifier := lambda.Split(arn)
	return Version(v, function, qualifier)
}

// KeyOf returns the key of the function that an ARN names, regardless of a version or an alias.
func KeyOf(arn string) state.Key {
	parts := strings.Split(arn, ":")
	if len(parts) < 7 {
		return state.Key{Type: statev1.Type_TYPE_FUNCTION}
	}
	return state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: parts[4], Region: parts[3], ID: parts[6]}
}
