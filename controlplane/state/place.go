package state

import (
	"strings"

	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// retiredMark separates a retired place's ID from the start of its instance number. No process has it in its ID.
const retiredMark = "~"

// RetiredPlace returns the record that stands for an instance that has lost its ID but may still be serving. The
// record blocks waits as any silent place does, and expires if the place has a staleness bound.
func RetiredPlace(p *statev1.Place) *statev1.Place {
	suffix := retiredMark + p.GetInstance()[:min(8, len(p.GetInstance()))]
	retired := proto.CloneOf(p)
	retired.Id += suffix
	retired.Carrier += suffix
	retired.Ephemeral = p.GetMaxStalenessMs() > 0
	return retired
}

// IsRetired reports whether p is a result of RetiredPlace.
func IsRetired(p *statev1.Place) bool { return strings.Contains(p.GetCarrier(), retiredMark) }
