package ec2kind

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/pattern"
)

// ID describes the format of a resource ID and the errors for malformed or unknown IDs.
type ID struct {
	// Prefix includes the hyphen.
	Prefix string
	// NotFound and Malformed are error codes.
	NotFound, Malformed string
	// Noun is the word for the resource in the not-found message.
	Noun string
	// MalformedText is the format string of the error message for a malformed ID. Its single %s is replaced
	// by the ID.
	MalformedText string
}

// EndpointText is the suffix of the error message for a malformed ID in operations on VPC endpoints.
const EndpointText = "; the Id may only contain lowercase alphanumeric characters and a single dash')"

// CheckAll returns an error for the first malformed id.
func (k ID) CheckAll(ids []string) error {
	for _, id := range ids {
		if err := k.Check(id); err != nil {
			return err
		}
	}
	return nil
}

var hexDigits = pattern.Lazy(`^(?:[0-9a-f]{8}|[0-9a-f]{17})$`)

// Check returns an error if the id is malformed.
func (k ID) Check(id string) error {
	digits, ok := strings.CutPrefix(id, k.Prefix)
	if !ok || !hexDigits().MatchString(digits) {
		return apierr.New(apierr.KindInvalid, k.Malformed, k.MalformedText, id)
	}
	return nil
}

// Missing returns the error for ids that do not exist.
func (k ID) Missing(ids ...string) error {
	if len(ids) == 1 {
		return apierr.New(apierr.KindNotFound, k.NotFound, "The %s '%s' does not exist", k.Noun, ids[0])
	}
	return apierr.New(apierr.KindNotFound, k.NotFound, "The %ss '%s' do not exist", k.Noun, strings.Join(ids, ", "))
}
