package experiment

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
)

// An association probe names a name server, or one of these clients. Each client has a resolver of its own.
const (
	// EarlyClient asks for a new name from the moment of the association.
	EarlyClient = "early"
	// PatientClient asks only when all name servers have the name.
	PatientClient = "patient"
)

func (p *parser) parseAssociationProbe(v *document.Value) string {
	who := strings.TrimSpace(v.Text)
	if all := []string{"ns1", "ns2", "ns3", "ns4", EarlyClient, PatientClient}; !slices.Contains(all, who) {
		p.errorf(v, "association %q: must be %s", v.Text, joinWithOr(all))
	}
	return who
}
